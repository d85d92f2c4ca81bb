kind: InstanceGroup
spec:
  role: Node
  additionalUserData:
    - content: |
        #!/bin/sh
        # Written by muster install; muster uninstall takes it out of the spec.
        # kOps has no address of the control plane to give to this node, so nodeup finds
        # it here. muster-agent keeps the block from then on.
        add() {
          if grep -v '^[[:space:]]*#' "$1" 2>/dev/null | grep -qF 'kops-controller.internal.atlas.k8s.local'; then return 0; fi
          {
            if [ -n "$(tail -c 1 "$1" 2>/dev/null)" ]; then echo; fi
            cat <<'END'
        # Begin host entries managed by kops - do not edit
        172.20.0.4	api.internal.atlas.k8s.local kops-controller.internal.atlas.k8s.local
        # End host entries managed by kops
        END
          } >>"$1"
        }
        add /etc/hosts
        # With manage_etc_hosts, as on Debian's images, cloud-init writes the hosts file anew
        # from its template after this script, at every boot.
        for template in /etc/cloud/templates/hosts*.tmpl; do
          if [ -f "$template" ]; then add "$template"; fi
        done
      name: muster-boothook
      type: text/cloud-boothook
  fileAssets:
    - content: |
        # Written by muster install; muster uninstall takes it out of the spec.
        cluster: atlas.k8s.local
        role: worker
        ca: /run/muster/ca.crt
        services:
        - name: api.internal
          addresses: ["172.20.0.4:443"]
          adoptPort: 443
          balance: 127.0.0.1:7443
          certificate: /var/lib/kubelet/kubeconfig
          key: /var/lib/kubelet/kubeconfig
        - name: kops-controller.internal
          addresses: ["172.20.0.4:3988"]
          adoptPort: 3988
          check: /healthz
      name: muster-agent-config
      path: /etc/muster/node.yaml
    - content: |
        # Written by muster install. Fetches muster-agent, proves it, and becomes it.
        set -eu
        url='https://downloads.example.com/old'
        sum='1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b'
        dir=/opt/muster
        # Container-Optimized OS runs programs from here only.
        if [ -d /var/lib/toolbox ]; then dir=/var/lib/toolbox/muster; fi
        program=$dir/muster-agent
        proven() { echo "$sum  $1" | sha256sum -c - >/dev/null 2>&1; }
        fetch() {
          if command -v curl >/dev/null; then curl -fsSL --connect-timeout 10 --max-time 40 -o "$1" "$url"
          else wget -q -T 40 -O "$1" "$url"; fi
        }
        if ! proven "$program"; then
          mkdir -p "$dir"
          if ! fetch "$program.new"; then
            echo "muster-agent: cannot fetch $url, trying again" >&2
            sleep 5
            exit 1
          fi
          if ! proven "$program.new"; then
            rm -f "$program.new"
            echo "muster-agent: $url does not have SHA-256 $sum; not run" >&2
            exit 78
          fi
          chmod 0755 "$program.new"
          mv "$program.new" "$program"
        fi
        # nodeup has written the CA before it starts any service.
        ca=/srv/kubernetes/ca.crt
        if [ -e /etc/srv/kubernetes/ca.crt ]; then ca=/etc/srv/kubernetes/ca.crt; fi # Container-Optimized OS
        mkdir -p /run/muster
        ln -sfn "$ca" /run/muster/ca.crt
        exec "$program" --config /etc/muster/node.yaml
      name: muster-agent-start
      path: /etc/muster/start-agent.sh
    - content: |
        # Written by muster install. Fetches muster-peer, proves it, and becomes it.
        set -eu
        url='https://downloads.example.com/old'
        sum='1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b'
        dir=/opt/muster
        # Container-Optimized OS runs programs from here only.
        if [ -d /var/lib/toolbox ]; then dir=/var/lib/toolbox/muster; fi
        program=$dir/muster-peer
        proven() { echo "$sum  $1" | sha256sum -c - >/dev/null 2>&1; }
        fetch() {
          if command -v curl >/dev/null; then curl -fsSL --connect-timeout 10 --max-time 40 -o "$1" "$url"
          else wget -q -T 40 -O "$1" "$url"; fi
        }
        if ! proven "$program"; then
          mkdir -p "$dir"
          if ! fetch "$program.new"; then
            echo "muster-peer: cannot fetch $url, trying again" >&2
            sleep 5
            exit 1
          fi
          if ! proven "$program.new"; then
            rm -f "$program.new"
            echo "muster-peer: $url does not have SHA-256 $sum; not run" >&2
            exit 78
          fi
          chmod 0755 "$program.new"
          mv "$program.new" "$program"
        fi
        exec "$program" "$@"
      name: muster-peer-start
      path: /etc/muster/start-peer.sh
    - content: |
        # Written by muster install. Fetches muster-agent, proves it, and becomes it.
        set -eu
        url='https://downloads.example.com/old'
        sum='1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b'
        dir=/opt/muster
        # Container-Optimized OS runs programs from here only.
        if [ -d /var/lib/toolbox ]; then dir=/var/lib/toolbox/muster; fi
        program=$dir/muster-agent
        proven() { echo "$sum  $1" | sha256sum -c - >/dev/null 2>&1; }
        fetch() {
          if command -v curl >/dev/null; then curl -fsSL --connect-timeout 10 --max-time 40 -o "$1" "$url"
          else wget -q -T 40 -O "$1" "$url"; fi
        }
        if ! proven "$program"; then
          mkdir -p "$dir"
          if ! fetch "$program.new"; then
            echo "muster-agent: cannot fetch $url, trying again" >&2
            sleep 5
            exit 1
          fi
          if ! proven "$program.new"; then
            rm -f "$program.new"
            echo "muster-agent: $url does not have SHA-256 $sum; not run" >&2
            exit 78
          fi
          chmod 0755 "$program.new"
          mv "$program.new" "$program"
        fi
        exec "$program" hold --on aws --address 172.20.0.4 --status :7949
      name: muster-address-start
      path: /etc/muster/hold-address.sh
  hooks:
    - manifest: |
        [Unit]
        Description=Muster's node daemon without gossip
        Wants=network-online.target
        After=network-online.target
        Before=kubelet.service
        ConditionPathExists=/etc/muster/node.yaml
        StartLimitIntervalSec=0

        [Service]
        Type=notify
        NotifyAccess=main
        ExecStartPre=-+/bin/sh -c 'cd /var/lib/toolbox 2>/dev/null || cd /opt && mkdir -p muster'
        ExecStart=/bin/sh /etc/muster/start-agent.sh
        RestartPreventExitStatus=78
        TimeoutStartSec=60
        TimeoutStopSec=10
        WatchdogSec=30
        Restart=always
        RestartSec=1
        StartLimitInterval=0
        FileDescriptorStoreMax=16
        LimitNOFILE=65536
        OOMScoreAdjust=-900

        CapabilityBoundingSet=CAP_NET_BIND_SERVICE
        NoNewPrivileges=yes
        ProtectSystem=strict
        ReadWritePaths=-/etc/hosts -/opt/muster -/var/lib/toolbox/muster /var/lib/muster
        ReadOnlyPaths=/etc -/etc/muster/node.yaml -/run
        StandardInput=file:/etc
        InaccessiblePaths=-/run/systemd/private -/run/dbus/system_bus_socket -/run/containerd -/run/crio -/run/docker.sock
        UMask=0077
        StateDirectory=muster
        StateDirectoryMode=0750
        RuntimeDirectory=muster
        RuntimeDirectoryPreserve=yes
        PrivateTmp=yes
        ProtectHome=yes
        PrivateDevices=yes
        ProtectClock=yes
        ProtectHostname=yes
        ProtectControlGroups=yes
        ProtectKernelLogs=yes
        ProtectKernelModules=yes
        ProtectKernelTunables=yes
        ProtectProc=invisible
        RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
        RestrictNamespaces=yes
        RestrictRealtime=yes
        RestrictSUIDSGID=yes
        LockPersonality=yes
        MemoryDenyWriteExecute=yes
        RemoveIPC=yes
        SystemCallArchitectures=native
        SystemCallFilter=@system-service landlock_create_ruleset landlock_add_rule landlock_restrict_self
        SystemCallFilter=~@privileged @resources
        SystemCallErrorNumber=EPERM

        [Install]
        WantedBy=multi-user.target
      name: muster-agent
      useRawManifest: true
    - manifest: |
        [Unit]
        Description=Put Muster's peer in the place of kOps's protokube
        Wants=network-online.target
        After=network-online.target protokube.service
        ConditionPathExists=!/etc/systemd/system/protokube.service.d/muster.conf
        ConditionPathExists=!/var/lib/muster/protokube-released
        StartLimitIntervalSec=1d
        StartLimitBurst=10

        [Service]
        Type=simple
        ExecStart=/bin/sh /etc/muster/start-peer.sh takeover --yes --wait 10m
        RuntimeMaxSec=15min
        Restart=on-failure
        RestartSec=1min
        RestartPreventExitStatus=2 78
        UMask=0022

        [Install]
        WantedBy=multi-user.target
      name: muster-protokube
      useRawManifest: true
    - manifest: |
        [Unit]
        Description=Muster holds the address of this node's group
        Wants=network-online.target
        After=network-online.target
        StartLimitIntervalSec=0

        [Service]
        ExecStartPre=+/bin/mkdir -p /opt/muster
        ExecStart=/bin/sh /etc/muster/hold-address.sh
        Restart=always
        RestartSec=1
        StartLimitInterval=0
        RestartPreventExitStatus=78
        OOMScoreAdjust=-900
        CapabilityBoundingSet=CAP_NET_ADMIN
        NoNewPrivileges=yes
        ProtectSystem=strict
        ReadWritePaths=-/opt/muster
        ReadOnlyPaths=/run
        InaccessiblePaths=-/run/systemd/private -/run/dbus/system_bus_socket -/run/containerd -/srv/kubernetes -/etc/kubernetes
        ProtectHome=yes
        PrivateDevices=yes
        ProtectKernelTunables=yes
        RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
        RestrictNamespaces=yes

        [Install]
        WantedBy=multi-user.target
      name: muster-address
      useRawManifest: true
