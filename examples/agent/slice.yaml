# A worker that reads in the cluster itself which API servers there are, with the
# kubelet's certificate: new servers become known at once, with nothing of Muster on
# the control plane. docs/daemons/agent.md has the permission that this needs.
cluster: home.example
role: worker
ca: /etc/kubernetes/pki/ca.crt
services:
  - name: api.internal
    serverName: kubernetes
    addresses: [10.0.0.1:6443, 10.0.0.2:6443, 10.0.0.3:6443] # for the first start
    certificate: /var/lib/kubelet/pki/kubelet-client-current.pem # for servers that let nobody ask anonymously
    key: /var/lib/kubelet/pki/kubelet-client-current.pem
    balance: 127.0.0.1:7443
endpointSlice:
  certificate: /var/lib/kubelet/pki/kubelet-client-current.pem # of certificate and key
  key: /var/lib/kubelet/pki/kubelet-client-current.pem
hosts:
  disabled: true
