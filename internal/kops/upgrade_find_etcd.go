package kops

import (
	"fmt"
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

// findEtcdVersionNotBundled leaves a later patch of etcd to the preview if Muster does not know the patch of kOps, which may have it.
func findEtcdVersionNotBundled(s subject, etcd match) (specFields []match) {
	m := etcd.at("version")
	if !parseSemver(m.Text()).atLeast(3, 5) || s.usesCustomEtcdImage(etcd) {
		return nil
	}

	bundled := s.next.BundledEtcd()
	if NewestEtcdPatch(m.Text(), bundled) != "" && !LacksEtcd(s.version, m.Text()) {
		return nil
	}

	var ranges []string
	for _, newest := range bundled {
		v := parseSemver(newest)
		ranges = append(ranges, fmt.Sprintf("%d.%d.0 to %s", v[0], v[1], newest))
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
