package kops

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// inEachKarpenterGroup applies find to each instance group that Karpenter manages.
func inEachKarpenterGroup(find func(subject, InstanceGroup) []match) func(subject) []match {
	return func(s subject) (all []match) {
		for _, g := range s.Groups {
			if g.Spec.At("manager").Text() == "Karpenter" {
				all = append(all, find(s, g)...)
			}
		}
		return all
	}
}

func findNonPositiveMinOrMaxSize(_ subject, g InstanceGroup) (specFields []match) {
	for _, size := range []match{g.field("minSize"), g.field("maxSize")} {
		n, err := strconv.Atoi(size.Text())
		specFields = append(specFields, size.withUnset().when(err == nil && n <= 0)...)
	}
	return specFields
}

func findMinSizeWithoutStaticCapacityGate(s subject, g InstanceGroup) (specFields []match) {
	gates := s.field("karpenter", "featureGates").Text()
	enabled := gates == ""
	for gate := range strings.SplitSeq(gates, ",") {
		if name, value, ok := strings.Cut(gate, "="); ok && strings.TrimSpace(name) == "StaticCapacity" {
			enabled = strings.EqualFold(strings.TrimSpace(value), "true")
		}
	}
	size, err := strconv.Atoi(g.field("minSize").Text())
	return g.field("minSize").withUnset().when(err == nil && size > 0 && !enabled)
}

func findKarpenterGroupNotAWSWorkers(s subject, g InstanceGroup) (specFields []match) {
	return g.field("manager").withUnset().when(!s.isOnCloud(aws) || g.role() != "Node")
}

func findKarpenterGroupWithoutAddon(s subject, g InstanceGroup) (specFields []match) {
	return g.field("manager").when(!s.field("karpenter", "enabled").IsTrue())
}

// invalidRanges judges instanceRequirements in the units of a NodePool: CPUs, and MiB rounded towards the inside of the range.
func invalidRanges(_ subject, g InstanceGroup) (all []match) {
	const mebibyte = 1 << 20
	cpu, memory := g.field("mixedInstancesPolicy", "instanceRequirements", "cpu"), g.field("mixedInstancesPolicy", "instanceRequirements", "memory")
	least, most := rangeBounds(cpu.Field)
	all = cpu.when(least != math.Trunc(least) || most != math.Trunc(most) || !isValidRange(least, most))
	least, most = rangeBounds(memory.Field)
	return append(all, memory.when(least < 0 || !isValidRange(math.Ceil(least/mebibyte), math.Floor(most/mebibyte)))...)
}

// isValidRange reports whether kOps accepts the min and max of a Karpenter instance requirement; max may be +Inf.
func isValidRange(least, most float64) bool {
	return 0 <= least && least <= min(most, math.MaxInt32) && most > 0 && (most <= math.MaxInt32 || math.IsInf(most, 1))
}

// rangeBounds returns min and max of a range, which default to zero and infinity.
func rangeBounds(f Field) (least, most float64) {
	least, _ = parseQuantity(f.At("min").Text())
	most, ok := parseQuantity(f.At("max").Text())
	if !ok {
		most = math.Inf(1)
	}
	return least, most
}

// parseQuantity reads a Kubernetes quantity, such as 1500m or 4Gi.
func parseQuantity(text string) (float64, bool) {
	number := strings.TrimRight(text, "mkKMGTPEi")
	unit, known := map[string]float64{
		"m": 1e-3, "": 1, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "P": 1e15, "E": 1e18,
		"Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40, "Pi": 1 << 50, "Ei": 1 << 60,
	}[text[len(number):]]
	value, err := strconv.ParseFloat(number, 64)
	return value * unit, known && err == nil
}

// exclusionPattern matches a family of instance types, or a label value.
const exclusionPattern = `^(?:[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?\.\*|[A-Za-z\d](?:[\w.-]{0,61}[A-Za-z\d])?)$`

func findInvalidExcludedInstanceTypes(_ subject, g InstanceGroup) (specFields []match) {
	m := g.field("mixedInstancesPolicy", "instanceRequirements", "excludedInstanceTypes")
	valid := regexp.MustCompile(exclusionPattern)
	return m.when(slices.ContainsFunc(m.Items(), func(f Field) bool { return !valid.MatchString(strings.TrimSpace(f.Text())) }))
}
