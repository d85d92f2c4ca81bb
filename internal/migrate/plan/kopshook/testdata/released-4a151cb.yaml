kind: InstanceGroup
spec:
  role: Node
  additionalUserData:
    - content: |
        #!/bin/sh
        # Written by muster install; muster uninstall takes it out of the spec.
        # kOps has no address of the control plane to give to this node, so nodeup finds
        # it here. muster-agent keeps the block from then on.
        file=/etc/hosts
        if grep -v '^[[:space:]]*#' "$file" 2>/dev/null | grep -qF 'kops-controller.internal.atlas.k8s.local'; then
          exit 0
        fi
        {
          if [ -n "$(tail -c 1 "$file" 2>/dev/null)" ]; then echo; fi
          cat <<'END'
        # Begin host entries managed by kops - do not edit
        172.20.0.4	api.internal.atlas.k8s.local kops-controller.internal.atlas.k8s.local
        # End host entries managed by kops
        END
        } >>"$file"
      name: muster-boothook
      type: text/cloud-boothook
  fileAssets:
    - content: |
        # Written by muster install; muster uninstall takes it out of the spec.
        cluster: atlas.k8s.local
        role: worker
        ca: /srv/kubernetes/ca.crt
        services:
        - name: api.internal
          addresses: ["172.20.0.4:443"]
          adoptPort: 443
          balance: 127.0.0.1:7443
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
        exec "$program" --config /etc/muster/node.yaml
      name: muster-agent-start
      path: /etc/muster/start-agent.sh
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
        ExecStart=/bin/sh /etc/muster/start-agent.sh
        RestartPreventExitStatus=78
        TimeoutStartSec=60
        TimeoutStopSec=10
        WatchdogSec=30
        Restart=always
        RestartSec=1
        FileDescriptorStoreMax=16
        LimitNOFILE=65536
        OOMScoreAdjust=-900

        CapabilityBoundingSet=CAP_NET_BIND_SERVICE
        NoNewPrivileges=yes
        ProtectSystem=strict
        ReadWritePaths=/etc /var/lib/muster -/opt -/var/lib/toolbox
        ReadOnlyPaths=-/etc/systemd -/etc/init.d -/etc/rc.local -/etc/crontab -/etc/anacrontab -/etc/cron.d -/etc/cron.hourly
        ReadOnlyPaths=-/etc/cron.daily -/etc/cron.weekly -/etc/cron.monthly -/etc/default -/etc/sysconfig -/etc/environment
        ReadOnlyPaths=-/etc/udev -/etc/modprobe.d -/etc/modules-load.d -/etc/sysctl.conf -/etc/sysctl.d -/etc/tmpfiles.d -/etc/binfmt.d
        ReadOnlyPaths=-/etc/ld.so.preload -/etc/ld.so.conf -/etc/ld.so.conf.d -/etc/dbus-1 -/etc/polkit-1 -/etc/logrotate.d
        ReadOnlyPaths=-/etc/NetworkManager -/etc/network -/etc/networkd-dispatcher -/etc/apt -/etc/yum.repos.d -/etc/dnf -/etc/ssl -/etc/pki
        ReadOnlyPaths=-/etc/ssh -/etc/pam.d -/etc/security -/etc/sudoers -/etc/sudoers.d -/etc/passwd -/etc/shadow -/etc/group -/etc/gshadow
        ReadOnlyPaths=-/etc/profile -/etc/profile.d -/etc/bash.bashrc -/etc/bashrc -/etc/zsh
        ReadOnlyPaths=-/etc/kubernetes -/etc/rancher -/etc/cni -/etc/containerd -/etc/crio -/etc/containers -/etc/docker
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
        SystemCallFilter=@system-service
        SystemCallFilter=~@privileged @resources
        SystemCallErrorNumber=EPERM

        [Install]
        WantedBy=multi-user.target
      name: muster-agent
      useRawManifest: true
