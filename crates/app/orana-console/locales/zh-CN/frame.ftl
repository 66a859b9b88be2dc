## Words that many pages use

cancel = 取消
close = 关闭
copy = 复制
delete = 删除
edit = 编辑
undo = 撤销
filter = 筛选
search = 搜索
name = 名称
namespace = 命名空间
password = 密码
reason = 原因
more-actions = 更多操作
actions = 操作
sections = 分区
select-all = 全选
select-row = 选择 { $name }
selected = 已选 <span data-picked></span> 项
pager-rows = 第 { $first } 至 { $last } 条，共 { $count } 条
pager-previous = 上一页
pager-next = 下一页
duration-seconds = { $count } 秒
duration-minutes = { $count } 分钟
duration-hours = { $count } 小时
duration-days = { $count } 天
protocol-zookeeper = ZooKeeper
protocol-nacos = Nacos
protocol-eureka = Eureka
protocol-dubbo = Dubbo
protocol-http = HTTP
protocol-import = 导入
role-drainer = 摘流专用
role-viewer = 只读用户
role-reader = 读取者
role-client = 应用账号
role-operator = 运维人员
role-admin = 管理员

## The frame

section-overview = 概览
section-services = 服务
section-applications = 应用
section-configs = 配置
section-rules = 规则
section-monitor = 监控
section-changes = 变更记录
section-clients = 客户端
section-tree = 节点树
section-cluster = 集群
section-namespaces = 命名空间
section-access = 用户与权限
frame-inspect = 观测
frame-administer = 管理
frame-skip = 跳到正文
frame-navigation = 主导航
frame-menu = 菜单
frame-breadcrumb = 当前位置
frame-theme = 切换明暗
frame-search-all = 在所有命名空间中搜索
frame-search-hint = 搜索名称、IP 地址或内容
frame-services = { $count } 个服务
frame-manage-namespaces = 管理命名空间
frame-as-command = 对应的命令
frame-show-changes = 列表有更新，点击显示
frame-copied = 已复制
frame-offline = 服务器无响应。本页数据时间：
frame-development-mode = 开发模式：未开启鉴权。
frame-development-mode-hint = 任何能访问此服务端的人都可以读取和修改全部数据，请勿用于生产环境。
frame-read-only = 此节点当前不接受运维变更，客户端仍可读取。
frame-open-cluster = 查看集群
frame-see-manual = 详见手册 <code>{ $path }</code>。
frame-to-overview = 返回概览
frame-keys = 键盘快捷键
frame-keys-on = 启用单键快捷键
frame-keys-rows = 下一行、上一行
frame-keys-select = 选择当前行
frame-keys-go = 转到服务、配置、规则

## Login

login-log-in = 登录
login-log-out = 退出登录
login-set-up = 创建管理员
login-secret = 初始化密钥
login-secret-hint = 初始化密钥位于服务器数据目录下的 <code>setup-secret</code> 文件中。

## The heading of an error, by its code

error-bad-request = 无法解析请求
error-unauthorized = 登录失败
error-forbidden = 当前账号无权执行此操作
error-not-found = 未找到
error-method-not-allowed = 此处不支持该操作
error-request-timeout = 请求超时
error-conflict = 当前无法执行此操作
error-last-instance = 消费者将没有可用的提供者
error-service-in-use = 服务仍在使用中
error-precondition-failed = 内容已被他人修改
error-payload-too-large = 内容过大
error-invalid-field = 输入值无效
error-invalid-content = 内容有错误
error-precondition-required = 缺少要替换的版本
error-too-many-requests = 尝试次数过多
error-internal = 服务器内部错误
error-bad-gateway = 上游服务器响应异常
error-unavailable = 服务器暂时无法处理
error-other = 请求失败

## Messages of the API

message-missing-field = 必填项不能为空。
message-no-such-page = 此页面不存在。
message-too-many-fields = 表单最多包含 { $limit } 个字段，请减少所选行数。
message-unknown-namespace = 命名空间 <code>{ $namespace }</code> 不存在。
message-unreadable-value = <code>{ $value }</code> 在此处无效。
message-not-permitted = 当前账号缺少所需的角色或授权，或该内容受 ACL 保护。请联系管理员。
message-no-quorum = 集群已失去多数派，本次操作未生效。请在节点恢复后重试。
message-state-full = 存储已满。请删除数据或调大 <code>max-state-bytes</code>。
message-quota-exceeded = 命名空间 <code>{ $namespace }</code> 已达到配额。请删除数据或调大 <code>namespace-quotas</code>。
message-outcome-unknown = 无法确定变更是否已生效。请先查看变更记录再重试。
message-invalid-change-id = 这不是有效的变更编号。
message-rules-contested = 其他人正在修改这些规则，请重试。
message-rules-too-expensive = 无法确定规则对 <code>{ $service }</code> 的影响：对其提供者应用这些规则的计算量过大。请检查是否有过长的规则或提供者 URL。
message-compared-instances = 请选择 2 到 8 个实例。
