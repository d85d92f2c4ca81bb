package kops

import (
	"fmt"
	"slices"
	"strings"
)

// commonEtcd35 is a version of etcd 3.5 that every kOps from 1.34.0 on has.
const commonEtcd35 = "3.5.21"

// usesCustomEtcdImage reports whether an etcd cluster runs from the user's own image, and so may have any version.
func (s subject) usesCustomEtcdImage(etcd match) bool {
	return s.release.Has(CustomEtcdImage) && etcd.At("image").Text() != ""
}

func findEtcdOlderThan35(s subject, etcd match) (specFields []match) {
	m := etcd.at("version")
	return m.withSet(commonEtcd35).when(parseSemver(m.Text()).before(3, 5) && !s.usesCustomEtcdImage(etcd))
}

func findEtcdVersionNotBundled(s subject, etcd match) (specFields []match) {
	m := etcd.at("version")
	v, bundled := parseSemver(m.Text()), BundledEtcd(s.release)
	has := func(newest [3]int) bool { return v[0] == newest[0] && v[1] == newest[1] && v[2] <= newest[2] }
	if !v.atLeast(3, 5) || s.usesCustomEtcdImage(etcd) || slices.ContainsFunc(bundled, has) {
		return nil
	}
	var ranges []string
	for _, b := range bundled {
		ranges = append(ranges, fmt.Sprintf("%d.%d.0 to %[1]d.%[2]d.%d", b[0], b[1], b[2]))
	}
	m.detail = strings.Join(ranges, ", ")
	return []match{m}
}

func findEtcdImageWithoutVersion(_ subject, etcd match) (specFields []match) {
	image := etcd.at("image")
	return image.withUnset().when(image.Text() != "" && etcd.At("version").Text() == "")
}

func findEtcdImageWithVersion(_ subject, etcd match) (specFields []match) {
	image := etcd.at("image")
	return image.when(image.Text() != "" && etcd.At("version").Text() != "")
}

// firstGoRunnerImage is the date in the first version of etcd-manager whose image has /go-runner (etcd-manager#73).
const firstGoRunnerImage = "20260608"

// etcdManagerImageDate returns the date in a tag such as v3.0.20250917; empty if the image has no such tag.
func etcdManagerImageDate(image string) string {
	image, _, _ = strings.Cut(image, "@")
	tag := image[strings.LastIndex(image, ":")+1:]
	date, ok := strings.CutPrefix(strings.TrimPrefix(tag, "v"), "3.0.")
	if !ok || len(date) != len(firstGoRunnerImage) || strings.Trim(date, "0123456789") != "" {
		return ""
	}
	return date
}

func findEtcdManagerImageWithoutGoRunner(_ subject, etcd match) (specFields []match) {
	image := etcd.at("manager", "image")
	date := etcdManagerImageDate(image.Text())
	return image.withUnset().when(date != "" && date < firstGoRunnerImage)
}

func findEtcdManagerImageWithoutDateTag(_ subject, etcd match) (specFields []match) {
	image := etcd.at("manager", "image")
	return image.when(image.Text() != "" && etcdManagerImageDate(image.Text()) == "")
}
