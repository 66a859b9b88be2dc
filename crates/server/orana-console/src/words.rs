//! All texts of the console in English and Chinese. A missing translation does not compile.
//!
//! A word with the name of a field of the API is the heading of its column, and a word with the name of a
//! state is its label.

macro_rules! words {
    ($($name:ident: $english:literal, $chinese:literal;)*) => {
        pub(crate) struct ConsoleWords {
            $(pub(crate) $name: &'static str,)*
        }

        pub(crate) const ENGLISH: ConsoleWords = ConsoleWords { $($name: $english,)* };
        pub(crate) const CHINESE: ConsoleWords = ConsoleWords { $($name: $chinese,)* };

        impl ConsoleWords {
            /// The label of a term of the API, or the term itself if there is none.
            pub(crate) fn label<'t>(&self, term: &'t str) -> &'t str {
                match term {
                    $(stringify!($name) => self.$name,)*
                    _ => term,
                }
            }
        }
    };
}

/// Replaces each `{}` by the next value.
pub(crate) fn fill(text: &str, values: &[&dyn std::fmt::Display]) -> String {
    let mut values = values.iter();
    text.split("{}")
        .map(|part| part.to_owned() + &values.next().map(ToString::to_string).unwrap_or_default())
        .collect()
}

words! {
    language: "en", "zh-CN";
    other_language: "中文", "English";
    skip: "Skip to the content", "跳到正文";
    navigation: "Main navigation", "主导航";
    sections: "Sections", "分区";
    pages: "Pages", "分页";
    now: "Now", "概览";
    services: "Services", "服务";
    applications: "Applications", "应用";
    rules: "Rules", "规则";
    configs: "Configuration", "配置";
    monitor: "Monitor", "监控";
    centre: "Centre", "注册中心";
    search: "Search", "搜索";
    search_hint: "Service, application, IP address or key", "服务、应用、IP 地址或配置项";
    theme: "Light or dark", "切换明暗";
    keys: "Keyboard shortcuts", "键盘快捷键";
    keys_on: "Use single keys as shortcuts", "启用单键快捷键";
    keys_rows: "Next and previous row", "下一行、上一行";
    keys_select: "Select the row", "选择当前行";
    keys_go: "Go to services, applications, rules", "转到服务、应用、规则";
    keys_actions: "Edit, drain, weight", "编辑、摘流、权重";
    keys_time: "Move and zoom the time", "移动和缩放时间范围";
    close: "Close", "关闭";
    copy: "Copy", "复制";
    as_command: "The same as a command", "对应的命令";
    show_changes: "This page has changed. Show", "页面已有变化，点击显示";
    offline: "No connection. Data as of", "连接已断开。数据截至";
    read_only: "Read-only", "只读";
    retry: "Try again", "重试";
    problem: "This did not work", "操作未成功";
    previous: "Previous", "上一页";
    next: "Next", "下一页";
    range: "{}–{} of {}", "第 {}–{} 条，共 {} 条";
    filter: "Filter", "筛选";
    q: "Words", "关键词";
    any: "Any", "全部";
    nothing: "Nothing here yet.", "暂无内容。";
    nothing_found: "Nothing matches “{}”.", "没有与“{}”匹配的内容。";
    without_filters: "{} services match without the filters", "去掉筛选条件后有 {} 个服务";
    nearest: "Did you mean", "您要找的是不是";
    select: "Select", "选择";
    selected: "With the selected rows:", "对所选行：";
    actions: "Actions", "操作";
    id: "Name", "名称";
    name: "Name", "名称";
    kind: "Kind", "类型";
    service: "Service", "服务";
    application: "Application", "应用";
    app: "Application", "应用";
    group: "Group", "分组";
    dubbo_group: "Dubbo group", "Dubbo 分组";
    zone: "Zone", "可用区";
    client_version: "Client version", "客户端版本";
    namespace: "Namespace", "命名空间";
    version: "Version", "版本";
    key: "Key", "键";
    rule: "Rule", "规则";
    config: "Configuration", "配置";
    state: "State", "状态";
    providers: "Providers", "提供者";
    consumers: "Consumers", "消费者";
    provider: "Provider", "提供者";
    consumer: "Consumer", "消费者";
    provided_by: "Provided by", "提供方";
    called_by: "Called by", "调用方";
    instances: "Instances", "实例";
    address: "Address", "地址";
    addresses: "Addresses", "地址";
    host: "Host", "主机";
    method: "Method", "方法";
    release: "Dubbo", "Dubbo";
    build: "Revision", "修订版本";
    has_rules: "Rules can override the registered values. See their effect:", "规则可能覆盖注册的值。查看实际效果：";
    releases: "Dubbo versions", "Dubbo 版本";
    started_at: "Started", "启动时间";
    side: "Side", "角色";
    registered_through: "Protocol", "注册协议";
    expires_in_ms: "Lease ends in", "租约剩余";
    list: "Provider list", "提供者列表";
    count: "Number", "数量";
    calls: "Calls", "调用";
    calls_per_minute: "Calls/min", "每分钟调用";
    errors: "Errors", "错误数";
    error_share: "Error rate", "错误率";
    average_ms: "Average", "平均耗时";
    slowest_ms: "Slowest", "最大耗时";
    most_concurrent: "Concurrent", "最大并发";
    journal: "Journal", "实例日志";
    at: "Time", "时间";
    event: "Event", "事件";
    user: "By", "操作者";
    client: "Client", "客户端";
    frontend: "Protocol", "协议";
    action: "Action", "操作";
    subject: "Subject", "对象";
    reason: "Reason", "原因";
    result: "Result", "结果";
    details: "Details", "详情";
    ok: "OK", "正常";
    warning: "Warning", "警告";
    danger: "Open to all", "完全开放";
    no_provider: "No provider", "无提供者";
    no_consumer: "No consumer", "无消费者";
    only_drained: "None takes calls", "无可用实例";
    unused: "Unused", "未使用";
    under_rule: "Under a rule", "有规则";
    several_versions: "Several versions", "多个版本";
    degraded: "Degraded", "部分可用";
    degraded_count: "Degraded ({} of {})", "部分可用（{} / {}）";
    blocked: "Blocked by a rule", "被规则阻断";
    blocked_consumers: "The rule {} leaves {} consumers without a provider:", "规则 {} 使 {} 个消费者没有提供者：";
    ignored: "This entry is no provider:", "此条目不是提供者：";
    remove_service: "Remove this empty service", "删除此空服务";
    undecodable: "Cannot be decoded", "无法解码";
    up: "Up", "正常";
    starting: "Starting", "启动中";
    switched_off: "Switched off", "已下线";
    suspect: "Suspect", "疑似失联";
    unhealthy: "Unhealthy", "不健康";
    unreachable: "Unreachable", "无法连接";
    current: "Up to date", "已是最新";
    behind: "Behind", "尚未更新";
    registered: "Registered", "已注册";
    changed: "Changed", "已变更";
    removed: "Removed", "已移除";
    closed: "Session closed", "会话已关闭";
    expired: "Lease expired", "租约已过期";
    held_back: "Expiry held back", "暂缓过期";
    silent: "Beats stopped", "心跳停止";
    renewed: "Renewed", "已续约";
    drained: "Drained", "已摘流";
    restored: "Brought back", "已恢复";
    disconnected: "Connection lost", "连接已断开";
    hidden: "Out of the lists", "已从列表隐藏";
    in_force: "In force", "生效中";
    disabled: "Disabled", "已停用";
    invalid: "Invalid rule", "规则无效";
    no_match: "Matches no service", "未匹配任何服务";
    misplaced: "Stored where Dubbo does not look", "存放位置不被 Dubbo 读取";
    done: "Done", "已完成";
    refused: "Refused", "已拒绝";
    failing_services: "Without a provider", "无可用提供者";
    needs_attention: "Needs attention", "需要处理";
    all_well: "Nothing needs you.", "一切正常。";
    consumers_ask: "Consumers that ask: {}", "{} 个消费者在订阅";
    registrations_lost: "Registrations: {}", "涉及 {} 条注册";
    last_changes: "Last changes", "最近变更";
    all_changes: "All changes", "全部变更";
    welcome:
        "No application has registered yet. Give one of these lines to an application.",
        "还没有应用注册。请把下面任意一行加入应用配置。";
    take_calls: "{} of {} instances take calls", "{} 个实例可用，共 {} 个";
    last_departure: "The last provider left:", "最后一个提供者离开：";
    never_provided:
        "The journal knows no provider. Compare interface, group and version on both sides.",
        "日志中没有提供者记录。请核对双方的接口、分组和版本。";
    provided_elsewhere: "Provided in another group or version:", "其他分组或版本中有提供者：";
    from_mapping:
        "These instances register by application. Dubbo's mapping names no group or version.",
        "这些实例按应用注册，Dubbo 的映射不含分组和版本。";
    explain: "Routing", "路由分析";
    seen_by: "As seen by (application@host)", "消费者视角（应用@主机）";
    stage: "Step", "步骤";
    before: "Before", "之前";
    after: "After", "之后";
    probability: "Share of calls", "调用占比";
    compare: "Compare", "对比";
    equal_keys: "Equal parameters: {}", "相同的参数：{} 个";
    compare_with: "Compare with another namespace", "与其他命名空间对比";
    no_difference: "There is no difference.", "没有差异。";
    test: "Test call", "测试调用";
    test_warning:
        "This calls a real provider of the centre at {}. The method has its real effects.",
        "这会真实调用注册中心 {} 的提供者，并产生实际效果。";
    arguments: "Arguments (JSON array)", "参数（JSON 数组）";
    types: "Java types", "Java 类型";
    returns: "Returns", "返回类型";
    attachments: "Attachments (JSON object)", "附件（JSON 对象）";
    call: "Call", "调用";
    answered: "{} answered in {} ms", "{} 在 {} 毫秒内返回";
    callers: "Callers", "调用方";
    called: "Called", "被调用方";
    no_rates: "No monitor reports these calls, so all bars are equal.", "没有监控数据，因此各连线宽度相同。";
    services_provided: "Services provided", "提供的服务";
    services_called: "Services called", "调用的服务";
    more: "All {} neighbours", "全部 {} 个相邻应用";
    registrations: "Registrations", "注册";
    not_registered:
        "Nothing is registered here now. The journal shows earlier instances.",
        "此地址当前没有注册。实例日志中有历史记录。";
    drain: "Drain", "摘流";
    drain_hint:
        "A drain takes this address out of all lists. Its registrations stay.",
        "所有列表都将隐藏此地址，注册本身保留。";
    duration: "For", "持续时间";
    until_removed: "Until brought back", "直到手动恢复";
    until_exit: "Until this process ends", "直到该进程退出";
    force_drain: "Even if it is the last instance", "即使是最后一个实例";
    bring_back: "Bring back", "恢复";
    telling: "{} of {} consumers have the new list", "{} 个消费者已获得新列表，共 {} 个";
    applying: "Consumers apply it", "消费者正在应用";
    safe: "Safe to stop", "可以安全停止";
    waiting_for: "Waiting for:", "正在等待：";
    last_minute: "Calls in the last minute: {}", "最近一分钟调用：{}";
    unknown: "unknown", "未知";
    weight: "Weight", "权重";
    share: "Share traffic", "流量比例";
    timeout: "Time-out", "超时";
    retries: "Retries", "重试次数";
    balance: "Load balance", "负载均衡";
    disable: "Disable", "禁用";
    access: "Access list", "黑白名单";
    tag: "Tag", "标签";
    route: "Route", "路由";
    percent: "Percent of the calls", "调用百分比";
    parameter: "Or all with this parameter", "或具有此参数的全部实例";
    allow: "Only these hosts", "仅允许这些主机";
    deny: "All but these hosts", "拒绝这些主机";
    when: "For consumers with", "消费者条件";
    then: "Use providers with", "提供者条件";
    force: "Fail if no provider matches", "无匹配提供者时调用失败";
    remove: "Remove", "删除";
    remove_setting: "Remove this setting instead", "改为删除此设置";
    revert_after: "Undo automatically after", "自动撤销时间";
    revert_at: "This change is undone automatically at", "此变更的自动撤销时间：";
    never: "Never", "从不";
    dry_run: "Try", "试运行";
    publish: "Publish", "发布";
    effect: "Effect on the live instances", "对当前实例的影响";
    remain: "Of {} instances {} remain.", "{} 个实例中剩余 {} 个。";
    affected: "{} of {} consumers are affected.", "{} 个消费者受影响，共 {} 个。";
    stranded: "Consumers that would have no provider: {}", "{} 个消费者将没有提供者：";
    not_judged: "Not judged:", "未评估：";
    confirm: "Type {} to publish nevertheless", "输入 {} 以确认发布";
    change: "Change", "变更";
    changes: "Changes", "变更";
    undo: "Undo", "撤销";
    no_rules: "There is no rule yet. Start with a recipe.", "还没有规则。可以从模板开始。";
    no_configs:
        "There is no configuration yet. Dubbo reads dubbo.properties in the group dubbo.",
        "还没有配置。Dubbo 会读取 dubbo 分组中的 dubbo.properties。";
    incomplete: "The search took too long, so some configurations were left out.", "搜索超时，部分内容未被检索。";
    create: "Create", "新建";
    edit: "Edit", "编辑";
    text: "Text", "内容";
    bytes: "Size", "大小";
    history: "History", "历史版本";
    listeners: "Listeners", "监听者";
    go_back: "Go back to this", "回滚到此版本";
    with: "With version", "对比版本";
    conflict:
        "Your text is kept below. This is its difference from the new version. Publish again to replace that version.",
        "您的内容已保留。以下是它与最新版本的差异。再次发布将覆盖该版本。";
    gray: "Only for these Nacos clients (IP addresses)", "仅对这些 Nacos 客户端发布（IP 地址）";
    gray_active: "A gray release is active for:", "灰度发布进行中：";
    from: "Time span", "时间范围";
    by: "By", "维度";
    yesterday: "Yesterday", "昨天";
    earlier: "Earlier", "更早";
    later: "Later", "更晚";
    zoom_in: "Zoom in", "放大";
    zoom_out: "Zoom out", "缩小";
    as_table: "As a table", "以表格显示";
    no_statistics: "No application has reported calls for this time.", "该时间段内没有应用上报调用数据。";
    monitor_setup:
        "Start the server with --monitor 127.0.0.1:7070, and give this to Dubbo 2.6–3.2 and the SDK:",
        "使用 --monitor 127.0.0.1:7070 启动服务器，并为 Dubbo 2.6–3.2 和 SDK 配置：";
    prometheus_setup:
        "For Dubbo 3.3, start the server with --prometheus URL, and give this to Prometheus:",
        "对于 Dubbo 3.3，使用 --prometheus URL 启动服务器，并为 Prometheus 配置：";
    csv: "Export CSV", "导出 CSV";
    jsonl: "JSON lines", "导出 JSON Lines";
    save_draft: "Save as draft", "保存为草稿";
    own_draft: "You have an unpublished draft.", "你有一份未发布的草稿。";
    unsaved_draft: "The draft is not saved. Keep this page open, or copy the text.", "草稿未保存。请保持此页面打开，或复制文本。";
    open_draft: "Open", "打开";
    discard_draft: "Discard", "丢弃";
    is_editing: "{} is editing", "{} 正在编辑";
    safe_at: "Safe at", "可安全停止时间";
    members: "Members", "节点";
    clients: "Clients", "客户端";
    users: "Users", "用户";
    tokens: "Tokens", "令牌";
    self_check: "Self-check", "自检";
    role: "Role", "角色";
    lag: "Lag", "落后条数";
    connections: "Connections", "连接数";
    zookeeper_connections: "ZooKeeper", "ZooKeeper";
    nacos_connections: "Nacos", "Nacos";
    dubbo_connections: "dubbo://", "dubbo://";
    leases: "Leases", "租约";
    watches: "Watches", "监听数";
    requests: "Requests", "请求总数";
    pushes: "Pushes", "推送总数";
    disk_free_bytes: "Free disk", "磁盘剩余";
    memory_bytes: "Memory", "内存";
    level: "State", "状态";
    finding: "Finding", "结果";
    advice: "Next step", "建议";
    password: "Password", "密码";
    current_password: "Present password", "当前密码";
    new_password: "New password", "新密码";
    change_password: "Change my password", "修改我的密码";
    password_changed: "The password is changed. Your other sessions have ended.", "密码已修改，其他会话已结束。";
    patterns: "Limited to", "权限范围";
    expires_at: "Expires", "过期时间";
    used_at: "Last use", "最近使用";
    add_user: "Add user", "添加用户";
    add_token: "Create token", "创建令牌";
    token_once: "Copy this token now. It is not shown again.", "请立即复制此令牌，之后不会再显示。";
    log_in: "Log in", "登录";
    log_out: "Log out", "退出登录";
    set_up: "Create the administrator", "创建管理员";
    secret: "Setup secret", "初始化密钥";
    secret_hint:
        "The secret is in the file setup-secret of the data directory. Afterwards, drains, changes, imports and backups \
         need a user or a token, also on the machine of the server. Applications, probes and metrics work as before.",
        "密钥见数据目录中的 setup-secret 文件。此后，摘流、变更、导入和备份都需要用户或令牌，在服务器本机上也是如此。应用、探针和指标不受影响。";
}
