package cloud

import "context"

// VCPUQuota is an account's quota for the vCPUs of some instance families with one purchase option, in one region.
type VCPUQuota struct {
	// Name says which instances count against it, such as "Standard On-Demand Instances".
	Name  string
	Limit int
	// VCPUs has those of each instance that counts against it, by ID, whether or not it is the cluster's.
	VCPUs map[string]int
}

// Used returns how many vCPUs the account's instances have.
func (q VCPUQuota) Used() (n int) {
	for _, vCPUs := range q.VCPUs {
		n += vCPUs
	}
	return n
}

// QuotaReader is a [Provider] that can read the account's quotas.
type QuotaReader interface {
	// VCPUQuotas returns the quotas against which the cluster's workers count.
	VCPUQuotas(ctx context.Context) ([]VCPUQuota, error)
}
