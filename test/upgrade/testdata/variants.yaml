# Variants of base.yaml, by topic. A spec has at most one variant of a topic. A variant is a JSON merge patch for each object;
# "etcd" patches both etcd clusters. A new or changed variant needs: make test-kops FULL=1 IN=test/upgrade REFUSALS=missing

# Topics in which the releases are known to differ, with near misses on both sides.
addons:
- {cluster: {addons: [{manifest: "file:///etc/kubernetes/addons/a.yaml"}]}}
- {cluster: {addons: [{manifest: "s3://state/addons/a.yaml"}, {manifest: "file:///srv/b.yaml"}]}}
- {cluster: {addons: [{manifest: "s3://state/addons/file.yaml"}]}}
- {cluster: {addons: [{manifest: "https://example.com/file://a.yaml"}]}}
- {cluster: {addons: [{manifest: "file:/srv/a.yaml"}]}}
assets:
- {cluster: {assets: {fileRepository: "s3://files/kops"}}}
- {cluster: {assets: {fileRepository: "https://files.example.com/kops"}}}
- {cluster: {assets: {fileRepository: "http://files.example.com"}}}
- {cluster: {assets: {fileRepository: "HTTPS://files.example.com"}}}
- {cluster: {assets: {containerRegistry: registry.example.com}}}
- {cluster: {assets: {containerProxy: proxy.example.com}}}
networking:
- {cluster: {networking: {cni: null, calico: {bpfEnabled: true}}}}
- {cluster: {networking: {cni: null, calico: {bpfEnabled: true}}, kubeProxy: {enabled: true}}}
- {cluster: {networking: {cni: null, calico: {bpfEnabled: true}}, kubeProxy: {proxyMode: ipvs}}}
- {cluster: {networking: {cni: null, calico: {bpfEnabled: true}}, kubeProxy: {enabled: false}}}
- {cluster: {networking: {cni: null, calico: {bpfEnabled: false, wireguardEnabled: true}}}}
- {cluster: {networking: {cni: null, calico: {encapsulationMode: vxlan, typhaReplicas: 3, mtu: 8951}}}}
- {cluster: {networking: {cni: null, kopeio: {}}}}
- {cluster: {networking: {cni: null, kubenet: {}}}}
- {cluster: {networking: {cni: null, kindnet: {}}}}
- {cluster: {networking: {cni: null, flannel: {backend: vxlan}}}}
- {cluster: {networking: {cni: null, amazonvpc: {env: [{name: WARM_IP_TARGET, value: "10"}]}}}}
- {cluster: {networking: {cni: null, kuberouter: {}}, kubeProxy: {enabled: false}}}
- {cluster: {networking: {cni: null, cilium: {}}}}
- {cluster: {networking: {cni: null, cilium: {version: v1.18.2, enableNodePort: true}}, kubeProxy: {enabled: false}}}
- {cluster: {networking: {cni: null, cilium: {ipam: eni}}}}
- {cluster: {networking: {cni: null, cilium: {enableEncryption: true, encryptionType: wireguard, enableL7Proxy: false}}}}
etcd:
- {etcd: {version: 3.4.13}}
- {etcd: {version: 3.4.3}}
- {etcd: {version: v3.4.13}}
- {etcd: {version: 3.5.0}}
- {etcd: {version: v3.5.9}}
- {etcd: {version: 3.5.30}}
- {etcd: {version: 3.6.11}}
- {etcd: {image: "registry.example.com/etcd:v3.5.21"}}
- {etcd: {image: "registry.example.com/etcd:v3.5.21", version: 3.5.21}}
- {etcd: {image: "registry.example.com/etcd:v3.4.13", version: 3.4.13}}
- {etcd: {manager: {image: "registry.k8s.io/etcd-manager/etcd-manager-slim:v3.0.20250917"}}}
- {etcd: {manager: {backupRetentionDays: 30, env: [{name: ETCD_QUOTA_BACKEND_BYTES, value: "4294967296"}]}, cpuRequest: 200m}}
containerd:
- {cluster: {containerd: {version: 1.7.28, runc: {version: 1.3.0}}}}
- {cluster: {containerd: {version: 1.6.20, runc: {version: 1.1.5}}}}
- {cluster: {containerd: {version: 1.5.11}}}
- {cluster: {containerd: {version: 1.5.11, runc: {version: 1.0.3}}}}
- {cluster: {containerd: {version: 1.5.11, runc: {version: 1.1.5}}}}
- {cluster: {containerd: {version: 1.5.11, skipInstall: true}}}
- {cluster: {containerd: {version: 2.0.6, runc: {version: 1.3.0}}}}
- {cluster: {containerd: {version: 2.1.0-rc.1, runc: {version: 1.3.0}}}}
- {cluster: {containerd: {version: 2.1.0, runc: {version: 1.3.0}}}}
- {cluster: {containerd: {version: 2.2.1, runc: {version: 1.3.4}}}}
- {cluster: {containerd: {skipInstall: true}}}
- {nodes: {containerd: {version: 1.7.28}}}
- {nodes: {containerd: {version: 2.1.4}}}
- {cluster: {containerd: {version: 2.1.4, runc: {version: 1.3.0}, nri: {enabled: true, pluginRequestTimeout: 0s}}}}
- {cluster: {containerd: {version: 2.1.4, runc: {version: 1.3.0}, nri: {enabled: true, pluginRegistrationTimeout: -1s}}}}
- {cluster: {containerd: {version: 2.1.4, runc: {version: 1.3.0}, nri: {enabled: true, pluginRequestTimeout: 1ms}}}}
- {cluster: {containerd: {nri: {enabled: false, pluginRequestTimeout: 0s}}}}
- {cluster: {containerd: {nri: {pluginRequestTimeout: 0s}}}}
- {nodes: {containerd: {version: 2.1.4, nri: {enabled: true, pluginRequestTimeout: 0s}}}}
- {cluster: {containerd: {configAdditions: {'plugins."io.containerd.grpc.v1.cri".enable_cdi': "true"}}}}
- {cluster: {containerd: {registryMirrors: {docker.io: ["https://mirror.example.com/v2/hub"], "*": ["https://mirror.example.com"]}}}}
- {cluster: {containerd: {configOverride: "version = 2"}}}
- {cluster: {containerd: {nvidiaGPU: {enabled: true}}}}
karpenter:
- cluster: &karpenter
    karpenter: {enabled: true}
    iam: &irsa {useServiceAccountExternalPermissions: true}
    serviceAccountIssuerDiscovery: &discovery {discoveryStore: "s3://discovery/test", enableAWSOIDCProvider: true}
    nodeTerminationHandler: null
  nodes: &dynamic {manager: Karpenter, minSize: null, maxSize: null}
- {cluster: *karpenter}
- {cluster: *karpenter, nodes: {manager: Karpenter, minSize: 0, maxSize: 10}}
- {cluster: *karpenter, nodes: {manager: Karpenter, minSize: 0, maxSize: 0}}
- {cluster: *karpenter, nodes: {manager: Karpenter, minSize: 1, maxSize: 1}}
- {cluster: *karpenter, nodes: {manager: Karpenter, minSize: null, maxSize: 5}}
- {cluster: *karpenter, nodes: {manager: CloudGroup, minSize: 0, maxSize: 0}}
- {cluster: *karpenter, control-plane: {manager: Karpenter}}
- {cluster: {<<: *karpenter, karpenter: {enabled: true, featureGates: NodeRepair=true}}, nodes: {manager: Karpenter}}
- {cluster: {<<: *karpenter, karpenter: {enabled: true, featureGates: NodeRepair=true}}, nodes: *dynamic}
- {cluster: {<<: *karpenter, karpenter: {enabled: true, featureGates: "NodeRepair=true, StaticCapacity=True"}}, nodes: {manager: Karpenter}}
- {cluster: {<<: *karpenter, karpenter: {enabled: true, featureGates: StaticCapacity=false}}, nodes: {manager: Karpenter}}
- {nodes: *dynamic}
- {cluster: {karpenter: {enabled: false}}, nodes: *dynamic}
- {cluster: *karpenter, nodes: {<<: *dynamic, mixedInstancesPolicy: {instances: [t3.medium, m5.large]}}}
- {cluster: *karpenter, nodes: {<<: *dynamic, mixedInstancesPolicy: {instanceRequirements: {cpu: {min: "2", max: "16"}, memory: {min: 2G}}}}}
- {cluster: *karpenter, nodes: {<<: *dynamic, mixedInstancesPolicy: {instanceRequirements: {cpu: {min: 1500m}}}}}
- {cluster: *karpenter, nodes: {<<: *dynamic, mixedInstancesPolicy: {instanceRequirements: {cpu: {min: "8", max: "4"}}}}}
- {cluster: *karpenter, nodes: {<<: *dynamic, mixedInstancesPolicy: {instanceRequirements: {cpu: {max: "0"}}}}}
- {cluster: *karpenter, nodes: {<<: *dynamic, mixedInstancesPolicy: {instanceRequirements: {memory: {min: 4G, max: 4G}}}}}
- {cluster: *karpenter, nodes: {<<: *dynamic, mixedInstancesPolicy: {instanceRequirements: {memory: {min: 4Gi, max: 4Gi}}}}}
- {cluster: *karpenter, nodes: {<<: *dynamic, mixedInstancesPolicy: {instanceRequirements: {memory: {max: "8192"}}}}}
- {cluster: *karpenter, nodes: {<<: *dynamic, mixedInstancesPolicy: {instanceRequirements: {excludedInstanceTypes: ["t2.*", m5.large]}}}}
- {cluster: *karpenter, nodes: {<<: *dynamic, mixedInstancesPolicy: {instanceRequirements: {excludedInstanceTypes: ["t*"]}}}}
- {cluster: *karpenter, nodes: {<<: *dynamic, mixedInstancesPolicy: {instanceRequirements: {excludedInstanceTypes: ["*.metal"]}}}}
- {nodes: {mixedInstancesPolicy: {instanceRequirements: {cpu: {min: "2", max: "4"}, memory: {min: 4G}, excludedInstanceTypes: ["t*"]}}}}
kubernetes:
- {cluster: {kubernetesVersion: 1.30.14}}
- {cluster: {kubernetesVersion: 1.31.0}}
- {cluster: {kubernetesVersion: 1.31.13}}
- {cluster: {kubernetesVersion: 1.32.0}}
- {cluster: {kubernetesVersion: v1.32.9}}
- {cluster: {kubernetesVersion: 1.34.1}}
- {cluster: {kubernetesVersion: 1.35.0}}
api:
- {cluster: {api: {loadBalancer: {class: Classic, idleTimeoutSeconds: 300}}}}
- {cluster: {api: {loadBalancer: {class: null}}}}
- cluster:
    api: {loadBalancer: {type: Internal}}
    subnets:
    - {name: us-east-1a, zone: us-east-1a, type: Private, cidr: 172.20.0.0/19}
    - {name: utility-us-east-1a, zone: us-east-1a, type: Utility, cidr: 172.20.32.0/22}
- {cluster: {api: {loadBalancer: {crossZoneLoadBalancing: true, idleTimeoutSeconds: 300}}}}
- {cluster: {api: {loadBalancer: {useForInternalApi: true}}}}
- {cluster: {api: {loadBalancer: {sslCertificate: "arn:aws:acm:us-east-1:123456789012:certificate/1"}}}}
- {cluster: {api: {loadBalancer: {accessLog: {bucket: logs}}}}}
- {cluster: {api: {loadBalancer: null, dns: {}}}}
gossip:
- {cluster: {gossipConfig: {protocol: memberlist, listen: "0.0.0.0:4000"}}}
- {cluster: {dnsControllerGossipConfig: {}}}
- {cluster: {externalDns: {watchIngress: true}}}
- {cluster: {externalDns: {provider: dns-controller}}}
- {cluster: {externalDns: {disable: true}}}

# Topics taken from the chapters of kOps's manual, without regard to Muster's table.
authorization:
- {cluster: {authorization: null}}
- {cluster: {authorization: {rbac: null, alwaysAllow: {}}}}
authentication:
- {cluster: {authentication: {aws: {backendMode: CRD}}}}
- {cluster: {kubeAPIServer: {oidcIssuerURL: "https://id.example.com", oidcClientID: k8s, oidcRequiredClaim: ["team=a"]}}}
apiserver:
- {cluster: {kubeAPIServer: {auditLogPath: /var/log/audit.log, auditLogMaxAge: 10, maxRequestsInflight: 800, eventTTL: 3h0m0s}}}
- {cluster: {kubeAPIServer: {appendAdmissionPlugins: [AlwaysPullImages], runtimeConfig: {api/all: "true"}, serviceNodePortRange: 30000-33000}}}
- {cluster: {kubeControllerManager: {horizontalPodAutoscalerSyncPeriod: 15s}, kubeScheduler: {qps: "100", burst: 200}}}
kubelet:
- {cluster: {kubelet: {maxPods: 200, kubeReserved: {cpu: 100m, memory: 256Mi}, enforceNodeAllocatable: pods, cpuCFSQuota: false}}}
- {cluster: {kubelet: {evictionHard: "memory.available<200Mi,", featureGates: {ImageVolume: "false"}}}}
- {cluster: {masterKubelet: {shutdownGracePeriod: 60s, shutdownGracePeriodCriticalPods: 20s}}}
- {nodes: {kubelet: {podInfraContainerImage: "registry.example.com/pause:3.9", topologyManagerPolicy: best-effort}}}
dns:
- {cluster: {kubeDNS: {provider: CoreDNS, nodeLocalDNS: {enabled: true}}}}
- {cluster: {kubeDNS: {provider: KubeDNS, stubDomains: {corp.example.com: [10.0.0.2]}}}}
managed-addons:
- {cluster: {certManager: {enabled: true}, metricsServer: {enabled: true}}}
- {cluster: {certManager: {enabled: true}, awsLoadBalancerController: {enabled: true, version: v2.13.4}}}
- {cluster: {certManager: {enabled: true}, snapshotController: {enabled: true}}}
- {cluster: {certManager: {enabled: true}, podIdentityWebhook: {enabled: true}, iam: *irsa, serviceAccountIssuerDiscovery: *discovery}}
- {cluster: {clusterAutoscaler: {enabled: true, expander: priority, awsUseStaticInstanceList: true}}}
- {cluster: {nodeProblemDetector: {enabled: true}, metricsServer: {enabled: true, insecure: true}}}
- {cluster: {cloudConfig: {awsEBSCSIDriver: {enabled: true, version: v1.38.1, volumeAttachLimit: 20}, manageStorageClasses: false}}}
- {cluster: {nodeTerminationHandler: {enabled: false}}}
nodes:
- {nodes: {taints: ["dedicated=gpu:NoSchedule", "spot:PreferNoSchedule"], nodeLabels: {team: a}, cloudLabels: {owner: b}}}
- {nodes: {rootVolumeSize: 200, rootVolumeType: gp3, rootVolumeIops: 4000, rootVolumeEncryption: true, instanceMetadata: {httpTokens: required}}}
- {nodes: {additionalUserData: [{name: a.sh, type: text/x-shellscript, content: "#!/bin/sh"}], suspendProcesses: [AZRebalance]}}
- {nodes: {volumes: [{device: /dev/xvdd, size: 20, type: gp3}], volumeMounts: [{device: /dev/xvdd, filesystem: ext4, path: /data}]}}
- {nodes: {maxPrice: "0.1", rollingUpdate: {maxSurge: 2, maxUnavailable: 0}, maxInstanceLifetime: 48h}}
- {nodes: {warmPool: {minSize: 1, enableLifecycleHook: true}}}
host:
- {cluster: {hooks: [{name: a.service, before: [protokube.service], manifest: "Type=oneshot\nExecStart=/bin/true"}]}}
- {cluster: {fileAssets: [{name: a, path: /etc/a, roles: [Master], content: a}], sysctlParameters: [fs.file-max=1000000]}}
- {cluster: {packages: [nfs-common], updatePolicy: external, ntp: {managed: false}, sshAccess: [10.0.0.0/8], nodePortAccess: [10.0.0.0/8]}}
- {cluster: {egressProxy: {httpProxy: {host: proxy.example.com, port: 3128}}}}
- {cluster: {additionalPolicies: {node: '[{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["*"]}]'}, cloudLabels: {team: a}}}
