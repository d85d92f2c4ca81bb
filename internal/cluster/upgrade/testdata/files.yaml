# Manifests with files and other configuration, and the steps that each adds to the upgrade path of a cluster without them.
#
#   from     the versions of kOps and Kubernetes; kOps 1.18.3 with Kubernetes 1.17.17 unless given
#   spec     the Cluster's spec; groups has those of the instance groups, and objects the manifest's other documents
#   files    file assets of the cluster for all roles, by path
#   want     for each step, the minor version of its stage's Kubernetes, and parts of its text and commands in order
#   server   test/upgrade asks a real API server, which has to exit if there is a step, and to start otherwise

# The audit policy
- name: a policy of v1beta1
  server: true
  spec: &policy {kubeAPIServer: {auditPolicyFile: /srv/kubernetes/kube-apiserver/audit/policy}}
  files: {/srv/kubernetes/kube-apiserver/audit/policy: &v1beta1 "apiVersion: audit.k8s.io/v1beta1\nkind: Policy\nrules: [{level: Metadata}]\n"}
  want: [[24, Change apiVersion in the file asset policy to audit.k8s.io/v1, kops-1.23.4 edit cluster]]
- name: a policy of v1alpha1 in JSON
  server: true
  spec: *policy
  files: {/srv/kubernetes/kube-apiserver/audit/policy: "{\n\t\"kind\": \"Policy\", \"apiVersion\": \"audit.k8s.io/v1alpha1\", \"rules\": [{\"level\": \"None\"}]}"}
  want: [[24, to audit.k8s.io/v1]]
- name: a policy of v1 that mentions v1beta1 in a comment, a rule and a second document
  server: true
  spec: *policy
  files:
    /srv/kubernetes/kube-apiserver/audit/policy: &v1 |
      # apiVersion: audit.k8s.io/v1beta1
      ---
      apiVersion: audit.k8s.io/v1
      kind: Policy
      rules: [{level: None, nonResourceURLs: [/apis/audit.k8s.io/v1beta1], unknown: key}]
      ---
      apiVersion: audit.k8s.io/v1beta1
      kind: Policy
- name: a policy that no field names
  files: {/srv/kubernetes/assets/policy: *v1beta1}
- name: a policy in base64 at the default path
  spec:
    kubeAPIServer: {auditPolicyFile: /srv/kubernetes/assets/audit}
    fileAssets: [{name: audit, isBase64: true, roles: [Master], content: YXBpVmVyc2lvbjogYXVkaXQuazhzLmlvL3YxYmV0YTE}]
  want:
  - [22, "Set a path in /srv/kubernetes/kube-apiserver/ for the base64 file asset audit, spec.kubeAPIServer.auditPolicyFile:", kops-1.21.5 edit cluster]
  - [24, apiVersion in the base64 file asset audit]
- name: an old policy that only workers get
  spec:
    <<: *policy
    fileAssets:
    - {name: old, path: /srv/kubernetes/kube-apiserver/audit/policy, roles: [Node], content: *v1beta1}
    - {name: new, path: /srv/kubernetes/kube-apiserver/audit/policy, roles: [ControlPlane], content: *v1}
  groups: {nodes: {role: Node, fileAssets: &old [{name: own, path: /srv/kubernetes/kube-apiserver/audit/policy, content: *v1beta1}]}}
- name: an old policy that the control plane's group overrides
  spec: *policy
  files: {/srv/kubernetes/kube-apiserver/audit/policy: *v1beta1}
  groups: {a: {role: Master, fileAssets: [{name: own, path: /srv/kubernetes/kube-apiserver/audit//policy, content: *v1}]}}
- name: old policies of instance groups
  spec: *policy
  files: {/srv/kubernetes/kube-apiserver/audit/policy: *v1}
  groups: {a: {role: Master, fileAssets: *old}, b: {role: Master}, c: {role: APIServer, fileAssets: *old}}
  want: [[24, own of instance group a, own of instance group c, edit instancegroup a, edit instancegroup c]]
- name: a policy that the manifest lacks
  spec: *policy
  want: [[24, Check that the file of spec.kubeAPIServer.auditPolicyFile has apiVersion audit.k8s.io/v1]]
- name: a policy that cannot be parsed
  spec: *policy
  files: {/srv/kubernetes/kube-apiserver/audit/policy: "&a {<<: *a}"}
  want: [[24, Check that]]
- name: a policy that the manifest lacks, after the removal
  from: 1.24.5 1.24.17
  spec: *policy
- name: a policy beside its log
  spec: {kubeAPIServer: {auditPolicyFile: /srv/kubernetes/policy, auditLogPath: /srv/kubernetes/audit.log}}
  files: {/srv/kubernetes/policy: *v1}
  want: [[26, Set a path in /srv/kubernetes/kube-apiserver/audit/, twice]]

# Keys and certificates
- name: kOps's server.key for tokens
  from: 1.18.3 1.18.20
  spec: &serverKey {kubeAPIServer: {serviceAccountKeyFile: [/srv/kubernetes/server.key], serviceAccountSigningKeyFile: /srv/kubernetes/server.key}}
  want: [[19, tokens stay valid, remove spec.kubeAPIServer.serviceAccountKeyFile, remove spec.kubeAPIServer.serviceAccountSigningKeyFile, kops-1.19.3 edit cluster]]
- name: kOps's server.key beside keys of the operator's
  from: 1.21.5 1.21.14
  spec:
    kubeAPIServer:
      serviceAccountKeyFile: [/srv/kubernetes/server.key, /srv/kubernetes/assets/public]
      serviceAccountSigningKeyFile: /srv/kubernetes/assets/server.key
    fileAssets: [{name: public, content: a}, {name: server.key, content: b}]
  want:
  - [22, "Remove /srv/kubernetes/server.key in spec.kubeAPIServer.serviceAccountKeyFile:", set spec.kubeAPIServer.serviceAccountKeyFile to /srv/kubernetes/assets/public]
  - [22, Set a path in, asset public, serviceAccountKeyFile, asset server.key, serviceAccountSigningKeyFile]
  - [22, Choose another file name for the file asset server.key]
- name: kOps's service-account.key on Container-Optimized OS
  from: 1.19.3 1.19.16
  spec: {kubeAPIServer: {serviceAccountKeyFile: [/etc/srv/kubernetes/service-account.key], serviceAccountSigningKeyFile: /etc/srv/kubernetes/service-account.key}}
  want: [[22, is kOps's own, remove spec.kubeAPIServer.serviceAccountKeyFile, remove spec.kubeAPIServer.serviceAccountSigningKeyFile]]
- name: a signing key in the API server's directory
  spec: {kubeAPIServer: {serviceAccountSigningKeyFile: /srv/kubernetes/kube-apiserver/service-account.key}}
  files: {/srv/kubernetes/kube-apiserver/service-account.key: a}
- name: kOps's files in fields that nodeup overwrites, or that stay
  spec:
    authentication: {aws: {}}
    kubeAPIServer:
      {tlsCertFile: /srv/kubernetes/server.cert, tlsPrivateKeyFile: /srv/kubernetes/server.key, clientCAFile: /srv/kubernetes/ca.crt,
      oidcCAFile: /etc/ssl/oidc.pem, authenticationTokenWebhookConfigFile: /srv/kubernetes/authn, auditLogPath: "-"}
    kubeControllerManager: {serviceAccountPrivateKeyFile: /srv/kubernetes/server.key, authenticationKubeconfig: /var/lib/kube-controller-manager/kubeconfig}
    kubeScheduler: {authorizationKubeconfig: /var/lib/kube-scheduler/kubeconfig}
- name: kOps's files in other fields
  spec: {kubeControllerManager: {tlsCertFile: /srv/kubernetes/server.cert}, kubeAPIServer: {tokenAuthFile: /srv/kubernetes/known_tokens.csv}}
  want:
  - [19, kOps 1.19 no longer writes the file of spec.kubeControllerManager.tlsCertFile]
  - [22, kOps 1.22 no longer writes the file of spec.kubeAPIServer.tokenAuthFile]
- name: files of a hook and of the controller manager
  spec: {kubeAPIServer: {oidcCAFile: /srv/kubernetes/oidc/ca.crt}, kubeControllerManager: {tlsCertFile: /srv/kubernetes/manager.crt}}
  files: {/srv/kubernetes/manager.crt: a}
  want:
  - [22, Have whatever writes the file of spec.kubeAPIServer.oidcCAFile write it to /srv/kubernetes/kube-apiserver/]
  - [22, Set a path in /srv/kubernetes/kube-controller-manager/ for the file asset manager.crt]

# Webhooks and admission
- name: a webhook's kubeconfig with an old plugin and a CA elsewhere
  spec: &webhook {kubeAPIServer: {authorizationWebhookConfigFile: /srv/kubernetes/kube-apiserver/webhook}}
  files:
    /srv/kubernetes/webhook-ca: a
    /srv/kubernetes/kube-apiserver/webhook: |
      clusters: [{cluster: {certificate-authority: ../webhook-ca}}]
      users: [{user: {exec: {apiVersion: client.authentication.k8s.io/v1alpha1, command: token}}}]
  want:
  - [22, "the file asset webhook-ca, ../webhook-ca in the file asset webhook:"]
  - [24, "users[0].user.exec.apiVersion in the file asset webhook to client.authentication.k8s.io/v1beta1"]
- name: a webhook's kubeconfig that stays valid
  spec: *webhook
  files:
    /srv/kubernetes/kube-apiserver/webhook: |
      clusters: [{cluster: {certificate-authority: /srv/kubernetes/ca.crt, server: "https://a/apis/client.authentication.k8s.io/v1alpha1"}}]
      users: [{user: {client-key: key, exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: token}}}]
- name: a webhook's kubeconfig that the manifest lacks
  spec: *webhook
  want: [[22, names a file or socket], [24, has no exec plugin]]
- name: an admission configuration of the oldest versions
  server: true
  spec: &admission {kubeAPIServer: {admissionControlConfigFile: /srv/kubernetes/kube-apiserver/admission}}
  files:
    /srv/kubernetes/kube-apiserver/admission: |
      apiVersion: apiserver.k8s.io/v1alpha1
      kind: AdmissionConfiguration
      plugins:
      - {name: ResourceQuota, path: quota}
      - {name: EventRateLimit, configuration: {apiVersion: eventratelimit.admission.k8s.io/v1alpha1, kind: Configuration, limits: [{type: Server, qps: 9, burst: 9}]}}
      - {name: PodSecurity, configuration: {apiVersion: pod-security.admission.config.k8s.io/v1alpha1, kind: PodSecurityConfiguration}}
      - name: ValidatingAdmissionWebhook
        configuration: {apiVersion: apiserver.config.k8s.io/v1alpha1, kind: WebhookAdmission, kubeConfigFile: /srv/kubernetes/kube-apiserver/users}
    /srv/kubernetes/kube-apiserver/users: "users: [{name: a, user: {token: b}}]"
    /srv/kubernetes/kube-apiserver/quota: |
      apiVersion: resourcequota.admission.k8s.io/v1beta1
      kind: Configuration
      limitedResources: [{resource: pods, matchScopes: [{scopeName: PriorityClass, operator: In, values: [a]}]}]
- name: an admission configuration without a kind
  server: true
  spec: *admission
  files: {/srv/kubernetes/kube-apiserver/admission: "podNodeSelectorPluginConfig: {clusterDefaultNodeSelector: a=b}"}
- name: an admission configuration with an unknown key
  server: true
  spec: *admission
  files: {/srv/kubernetes/kube-apiserver/admission: "apiVersion: apiserver.config.k8s.io/v1\nkind: AdmissionConfiguration\nmetadata: {name: a}"}
  want: [[32, Correct or remove metadata in the file asset admission]]
- name: a quota's configuration with an unknown key
  server: true
  spec: *admission
  files:
    /srv/kubernetes/kube-apiserver/admission: |
      apiVersion: apiserver.config.k8s.io/v1
      kind: AdmissionConfiguration
      plugins:
      - name: ResourceQuota
        configuration: {apiVersion: apiserver.config.k8s.io/v1, kind: ResourceQuotaConfiguration, limitedResources: [{resource: pods, matchScope: []}]}
  want: [[32, "limitedResources[0].matchScope in the file asset admission"]]
- name: files that admission plugins name
  spec: *admission
  files:
    /srv/kubernetes/kube-apiserver/admission: "{kind: AdmissionConfiguration, plugins: [{path: images}, {path: other}]}"
    /srv/kubernetes/kube-apiserver/images: "imagePolicy: {kubeConfigFile: /srv/kubernetes/scanner}"
    /srv/kubernetes/scanner: "users: [{user: {client-key: /srv/kubernetes/kubelet-api-key.pem}}]"
  want:
  - [19, no longer writes the file of /srv/kubernetes/kubelet-api-key.pem in the file asset scanner]
  - [22, "the file asset scanner, /srv/kubernetes/scanner in the file asset images:"]
  - [22, If other in the file asset admission names a file]
  - [32, If other in the file asset admission configures ResourceQuota]
- name: an admission configuration that the manifest lacks
  from: 1.28.7 1.28.15
  spec: *admission
  want: [[32, Check that the file of spec.kubeAPIServer.admissionControlConfigFile has no unknown]]

# Encryption
- name: an encryption configuration of the oldest kind
  server: true
  spec: &encryption {kubeAPIServer: {encryptionProviderConfig: /srv/kubernetes/kube-apiserver/encryption}}
  files:
    /srv/kubernetes/kube-apiserver/encryption: &aes |
      apiVersion: v1
      kind: EncryptionConfig
      resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: kms, secret: c2VjcmV0IGlzIHNlY3VyZQ==}]}}, {identity: {}}]}]
- name: the experimental flag
  spec: {kubeAPIServer: {experimentalEncryptionProviderConfig: /srv/kubernetes/kube-apiserver/encryption}}
  files: {/srv/kubernetes/kube-apiserver/encryption: *aes}
  want: [[24, Rename spec.kubeAPIServer.experimentalEncryptionProviderConfig to encryptionProviderConfig]]
- name: KMS v1
  server: true
  from: 1.28.7 1.28.15
  spec: *encryption
  files:
    /srv/kubernetes/kube-apiserver/encryption: &kms |
      apiVersion: apiserver.config.k8s.io/v1
      kind: EncryptionConfiguration
      resources: [{resources: [secrets], providers: [{kms: {name: a, endpoint: "unix:///srv/kubernetes/kube-apiserver/kms.sock", cachesize: 100, timeout: 1s}}]}]
  want: [[29, kops-1.29.2 edit cluster --set spec.kubeAPIServer.featureGates=KMSv1=true]]
- name: KMS v1 with its gate
  server: true
  from: 1.28.7 1.28.15
  spec: {kubeAPIServer: {encryptionProviderConfig: /srv/kubernetes/kube-apiserver/encryption, featureGates: {KMSv1: "true"}}}
  files: {/srv/kubernetes/kube-apiserver/encryption: *kms}
- name: KMS v1 with a socket elsewhere, no cache size and a gate that is removed
  spec: {kubeAPIServer: {encryptionProviderConfig: /srv/kubernetes/kube-apiserver/encryption, featureGates: {KMSv2: "false", Other: "true"}}}
  files: {/srv/kubernetes/kube-apiserver/encryption: "resources: [{providers: [{kms: {endpoint: 'unix:///srv/kubernetes/kms.sock', cachesize: 0}}]}]"}
  want:
  - [18, "Remove resources[0].providers[0].kms.cachesize"]
  - [22, Have whatever writes the file of /srv/kubernetes/kms.sock in the file asset encryption]
  - [29, Remove KMSv2]
  - [29, --unset spec.kubeAPIServer.featureGates --set spec.kubeAPIServer.featureGates=Other=true --set spec.kubeAPIServer.featureGates=KMSv1=true]
- name: KMS v2 in alpha
  from: 1.26.6 1.26.15
  spec: {kubeAPIServer: {encryptionProviderConfig: /srv/kubernetes/kube-apiserver/encryption, featureGates: {KMSv2: "true"}}}
  files: {/srv/kubernetes/kube-apiserver/encryption: &kmsV2 "resources: [{providers: [{kms: {apiVersion: v2, endpoint: 'unix:///@kms'}}]}]"}
  want: [[27, cannot read the data], [32, Remove KMSv2]]
- name: KMS v2 in beta
  from: 1.27.3 1.27.16
  spec: *encryption
  files: {/srv/kubernetes/kube-apiserver/encryption: *kmsV2}
- name: an encryption configuration with unknown keys, one of which is a secret
  server: true
  spec: *encryption
  files:
    /srv/kubernetes/kube-apiserver/encryption: |
      apiVersion: apiserver.config.k8s.io/v1
      kind: EncryptionConfiguration
      resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: a, secret: c2VjcmV0IGlzIHNlY3VyZQ==, c2VjcmV0IGlzIHNlY3VyZQ==}]}, Identity: {}}]}]
  want: [[31, "an unknown key of resources[0].providers[0].aescbc.keys[0] in", "resources[0].providers[0].Identity in"]]
- name: an encryption configuration with a repeated key
  server: true
  spec: *encryption
  files:
    /srv/kubernetes/kube-apiserver/encryption: |
      apiVersion: apiserver.config.k8s.io/v1
      kind: EncryptionConfiguration
      kind: EncryptionConfiguration
      resources: [{resources: [secrets], providers: [{identity: {}}]}]
  want: [[31, the repeated key in the file asset encryption]]
- name: kOps's secret, which takes the place of the field
  spec: {encryptionConfig: true, kubeAPIServer: {encryptionProviderConfig: /srv/kubernetes/encryptionconfig.yaml}}
  want: [[18, secret encryptionconfig has no cachesize], [22, secret encryptionconfig names a file or socket], [29, set KMSv1], [31, has no unknown or repeated key]]

# The scheduler
- name: a scheduler's configuration of v1beta1 in a file asset
  from: 1.25.4 1.22.17
  files:
    /var/lib/kube-scheduler/config.yaml: |
      apiVersion: kubescheduler.config.k8s.io/v1beta1
      profiles: [{plugins: {score: {enabled: [{name: SelectorSpread}]}, filter: {enabled: [{name: EBSLimits}]}}, pluginConfig: [{name: NodeLabel}]}]
  want: [[23, Replace NodeLabel], [23, to kubescheduler.config.k8s.io/v1beta2], [28, Replace SelectorSpread], [28, "to kubescheduler.config.k8s.io/v1:"], [32, Replace EBSLimits]]
- name: a scheduler's configuration of v1beta3 as an object
  from: 1.25.4 1.25.16
  objects: [{apiVersion: kubescheduler.config.k8s.io/v1beta3, kind: KubeSchedulerConfiguration}]
  want: [[29, clusteraddons/default, "to kubescheduler.config.k8s.io/v1:"]]
- name: a scheduler's configuration that disables old plugins, and that of a second scheduler
  from: 1.25.4 1.25.16
  files:
    /var/lib/kube-scheduler/config.yaml: "{apiVersion: kubescheduler.config.k8s.io/v1, profiles: [{plugins: {filter: {disabled: [{name: EBSLimits}]}}}]}"
    /etc/second/config.yaml: "{apiVersion: kubescheduler.config.k8s.io/v1beta2, kind: KubeSchedulerConfiguration}"

# The kubelet
- name: files that kOps begins to write
  files: {/etc/crictl.yaml: a, /var/lib/kubelet/kubelet.conf: b, /etc/containerd/config.toml: c, /var/lib/kubelet/credential-provider.conf: d}
  want: [[20, asset crictl.yaml], [23, asset kubelet.conf], [26, asset config.toml], [27, asset credential-provider.conf]]
- name: crictl's configuration with containerd
  spec: {containerRuntime: containerd}
  files: {/etc/crictl.yaml: a}
  want: [[19, asset crictl.yaml]]
- name: crictl's configuration with Docker
  spec: {containerRuntime: docker}
  files: {/etc/crictl.yaml: a}
  want: [[24, asset crictl.yaml], [24, Move from Docker]]
- name: credential providers on GCE
  from: 1.27.3 1.27.16
  cloud: gce
  files: {/var/lib/kubelet/credential-provider.conf: a}
  want: [[29, asset credential-provider.conf]]
- name: credential providers of the oldest version, a bastion's file, and a containerd of the operator's
  spec: {containerd: {skipInstall: true, configOverride: "disabled_plugins = ['cri']"}}
  files:
    /etc/containerd/config.toml: a
    /etc/kubernetes/providers.yaml: "{apiVersion: kubelet.config.k8s.io/v1alpha1, kind: CredentialProviderConfig}"
  groups: {bastions: {role: Bastion, fileAssets: [{name: a, path: /var/lib/kubelet/kubelet.conf, content: a}]}}
- name: a drop-in and a hook with flags that are removed
  files:
    /etc/systemd/system/kubelet.service.d/flags.conf: |
      [Service]
      ExecStart=/usr/local/bin/kubelet $DAEMON_ARGS --network-plugin=cni --feature-gates=KubeletCredentialProviders=true,Other=true
  groups: {nodes: {role: Node, hooks: [{manifest: "ExecStart=sed -i 's/--v=2/--container-runtime remote/' /etc/sysconfig/kubelet"}]}}
  want:
  - [24, Remove --network-plugin in the file asset flags.conf]
  - [27, "Remove --container-runtime in spec.hooks[0] of instance group nodes", edit instancegroup nodes]
  - [28, Remove KubeletCredentialProviders in the file asset flags.conf]
- name: flags that stay, are comments, or are not the kubelet's
  spec: {hooks: [{disabled: true, manifest: "echo --network-plugin=cni >>/etc/sysconfig/kubelet"}]}
  files:
    /etc/systemd/system/kubelet.service.d/flags.conf: "# --network-plugin=cni\nEnvironment=A=--container-runtime-endpoint=unix:///a"
    /etc/systemd/system/other.service.d/flags.conf: "ExecStart=other --logtostderr"

# containerd
- name: Docker's configuration of containerd
  spec: {containerd: {configOverride: 'disabled_plugins = ["cri"]'}}
  want: [[20, "Remove spec.containerd.configOverride:"]]
- name: an override with cgroupfs and one mirror
  spec:
    containerRuntime: containerd
    containerd: {configOverride: "[plugins.cri.registry.mirrors.'k8s.gcr.io']\nendpoint = ['https://a']"}
  want: [[20, Set SystemdCgroup = true], [25, spec.containerd.configOverride has no mirror]]
- name: an override with all that containerd 2 removes
  from: 1.30.4 1.30.14
  spec:
    containerd:
      configOverride: |
        version = 2
        [plugins."io.containerd.grpc.v1.cri".containerd]
          snapshotter = "aufs"
          runtimes = { runc = { runtime_type = "io.containerd.runc.v1" } }
          default_runtime.runtime_type = "io.containerd.runtime.v1.linux"
          untrusted_workload_runtime.runtime_type = "io.containerd.runsc.v1"
        [plugins."io.containerd.grpc.v1.cri".registry.configs."registry.example.com".tls]
          insecure_skip_verify = true
  want:
  - [32, containerd.runtimes.runc.runtime_type in spec.containerd.configOverride to io.containerd.runc.v2, kops-1.36., edit cluster]
  - [32, default_runtime_name]
  - [32, runtimes.untrusted]
  - [32, to overlayfs]
  - [32, Move registry.configs.registry.example.com.tls.insecure_skip_verify]
- name: an override with the empty tables of containerd's defaults, beside additions that it hides
  spec:
    containerRuntime: containerd
    containerd:
      configAdditions: {'plugins."io.containerd.grpc.v1.cri".containerd.snapshotter': aufs}
      configOverride: |
        version = 2
        imports = ["/etc/containerd/config.toml"]
        disabled_plugins = ["io.containerd.snapshotter.v1.aufs"]
        [plugins."io.containerd.runtime.v1.linux"]
          runtime = "runc"
        [plugins."io.containerd.grpc.v1.cri"]
          systemd_cgroup = false
          containerd.default_runtime.runtime_type = ""
          containerd.untrusted_workload_runtime.runtime_type = ""
          containerd.runtimes.gvisor.runtime_type = "io.containerd.runsc.v1"
          containerd.runtimes.runc.runtime_type = "io.containerd.runc.v2" # was io.containerd.runc.v1
          containerd.runtimes.runc.options.SystemdCgroup = true
          registry.mirrors."docker.io".endpoint = ["https://a"]
          registry.configs.a.auth.password = "b"
          registry.configs.a.tls = { ca_file = "", insecure_skip_verify = false }
- name: a group's additions, and an imported file
  from: 1.33.2 1.33.4
  spec: {containerd: {configOverride: "imports = ['runtimes/*.toml', '/opt/other.toml']"}}
  files: {/etc/containerd/runtimes/old.toml: "[plugins.cri.containerd.runtimes.old]\nruntime_type = 'io.containerd.runtime.v1.linux'"}
  groups:
    nodes: {role: Node, containerd: {configOverride: "", configAdditions: {'plugins."io.containerd.cri.v1.runtime".containerd.runtimes.a.runtime_type': io.containerd.runc.v1}}}
  want:
  - [33, runtimes.a.runtime_type in spec.containerd.configAdditions of instance group nodes, runtimes.old.runtime_type in the file asset old.toml]
  - [33, Check that the configuration from /opt/other.toml in spec.containerd.configOverride]
- name: user data that edits the configuration
  groups: {nodes: {role: Node, additionalUserData: [{name: a.sh, content: "cat mirrors >>/etc/containerd/config-kops.toml"}]}}
  want: [[26, "Change config-kops.toml to config.toml in spec.additionalUserData[0]"], [32, Check that the configuration from]]
