package kops

import "testing"

func TestFeatureFlagsAreReadAsKopsReadsThem(t *testing.T) {
	for flags, want := range map[FeatureFlags]bool{
		"":                                  false,
		"APIServerNodes":                    true,
		" -ImageDigest , +APIServerNodes ,": true,
		"-APIServerNodes,APIServerNodes":    true,
		"APIServerNodes,-APIServerNodes":    false,
		"apiservernodes,++APIServerNodes":   false,
		"Spotinst APIServerNodes":           false,
		"APIServerNodes=true":               false,
	} {
		if got := flags.Enable(APIServerNodes); got != want || !flags.Enable(TerraformManagedFiles) {
			t.Errorf("%q: APIServerNodes is %t, and TerraformManagedFiles %t", flags, got, flags.Enable(TerraformManagedFiles))
		}
	}
}
