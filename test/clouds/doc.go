// Package clouds has the real kOps create clusters on the mocks of package mock, and the built muster migrate them. The API server is
// real too, and the nodes are fakes. `make matrix` runs each cloud's ordinary migration, and
// `make test-kops FULL=1 IN=test/clouds` the other tests. Both need root.
//
// A machine joins if its user data pins the node configuration that is in the state store. No firewall is enforced, and no add-on but
// dns-controller is applied.
package clouds
