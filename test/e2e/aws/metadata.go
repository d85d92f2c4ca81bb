//go:build linux

package aws

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// serveMetadata is the instance metadata service (EC2 User Guide, "Instance metadata categories" and "Retrieve instance
// metadata"). It knows an instance by its address. It issues IMDSv2 tokens, but enforces neither them nor the hop limit.
func (c *Cloud) serveMetadata(w http.ResponseWriter, r *http.Request) {
	i := c.caller(r)
	if i == nil {
		http.NotFound(w, r)
		return
	}
	if r.Method == http.MethodPut {
		const ttl = "X-Aws-Ec2-Metadata-Token-Ttl-Seconds"
		w.Header().Set(ttl, r.Header.Get(ttl))
		fmt.Fprint(w, "token")
		return
	}
	_, path, _ := strings.Cut(strings.Trim(r.URL.Path, "/"), "/") // all versions are alike
	items := i.metadata()
	if value, ok := items[path]; ok {
		fmt.Fprint(w, value)
		return
	}
	children := map[string]bool{}
	for name := range items {
		if below, ok := strings.CutPrefix(name, path+"/"); ok {
			children[strings.SplitAfter(below, "/")[0]] = true
		}
	}
	if len(children) == 0 {
		http.NotFound(w, r)
		return
	}
	fmt.Fprint(w, strings.Join(slices.Sorted(maps.Keys(children)), "\n"))
}

func (i *Instance) metadata() map[string]string {
	encode := func(fields map[string]string) string {
		data, _ := json.Marshal(fields) // strings always encode
		return string(data)
	}
	hostname, nic := i.ID+".ec2.internal", "meta-data/network/interfaces/macs/"+i.MAC
	addrs := i.Addr.String()
	for _, addr := range i.SecondaryAddresses() {
		addrs += "\n" + addr.String()
	}
	return map[string]string{
		"user-data": string(i.userData),
		"dynamic/instance-identity/document": encode(map[string]string{
			"accountId": account, "region": Region, "availabilityZone": i.Zone, "instanceId": i.ID, "privateIp": i.Addr.String(),
		}),
		"meta-data/iam/security-credentials/" + i.IAMRole: encode(map[string]string{
			"Code": "Success", "Type": "AWS-HMAC", "AccessKeyId": instanceKeyPrefix + i.ID, "SecretAccessKey": "none", "Token": "none",
			"Expiration": time.Now().Add(6 * time.Hour).UTC().Format(time.RFC3339),
		}),
		"meta-data/instance-id":                        i.ID,
		"meta-data/instance-type":                      i.Type,
		"meta-data/hostname":                           hostname,
		"meta-data/local-hostname":                     hostname,
		"meta-data/local-ipv4":                         i.Addr.String(),
		"meta-data/mac":                                i.MAC,
		"meta-data/placement/availability-zone":        i.Zone,
		"meta-data/placement/region":                   Region,
		"meta-data/services/domain":                    "amazonaws.com",
		"meta-data/autoscaling/target-lifecycle-state": "InService",
		nic + "/device-number":                         "0",
		nic + "/interface-id":                          i.eni.id,
		nic + "/local-ipv4s":                           addrs,
	}
}
