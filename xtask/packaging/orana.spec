# `cargo xtask dist` has built the files, and defines orana_version and orana_root.

# Keeps the names of functions, which the backtrace of a panic needs.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
# The rpm of RHEL 7 cannot read zstd, and FIPS mode refuses MD5.
%global _binary_payload w6.gzdio
%global _binary_filedigest_algorithm 8
%global _buildhost localhost
%global _rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm

Name: orana
Version: %{orana_version}
Release: 1
Summary: Service registry and config center
License: Apache-2.0
Requires(pre): /usr/sbin/groupadd, /usr/sbin/useradd
Provides: group(orana), user(orana)

%description
Orana is one server for unmodified ZooKeeper, Nacos, Eureka and Dubbo clients.
This package contains the server with its console, the commands for operators,
a systemd unit and the manual.

%install
cp -a "%{orana_root}/." "%{buildroot}"
mkdir -p "%{buildroot}/var/lib/orana"

%pre
getent group orana >/dev/null || groupadd --system orana
getent passwd orana >/dev/null ||
    useradd --system --gid orana --home-dir /var/lib/orana --shell /sbin/nologin orana

%post
# Starts nothing: a first start without the settings of its cluster would found another one.
# Restarts nothing: members that are upgraded at the same time would lose their majority.
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || true
    if systemctl --quiet is-active orana.service; then
        echo "The server still runs the old version. Run 'systemctl restart orana', on one member at a time."
    fi
fi

%preun
# The argument is the number of versions that remain.
if [ "$1" = 0 ]; then
    if [ -d /run/systemd/system ]; then
        systemctl stop orana.service || true
    fi
    systemctl --no-reload disable orana.service >/dev/null 2>&1 || true
fi

%postun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl daemon-reload || true
fi

%files
%defattr(-,root,root,-)
%dir /etc/orana
%config(noreplace) /etc/orana/orana.toml
/usr/bin/orana
/usr/lib/systemd/system/orana.service
/usr/share/bash-completion/completions/orana
/usr/share/fish/vendor_completions.d/orana.fish
/usr/share/zsh/site-functions/_orana
%doc /usr/share/doc/orana
%doc /usr/share/man/man1/*
%dir %attr(700,orana,orana) /var/lib/orana
