package aws

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/lists"
)

// maxSingleReads is the number of launch templates up to which each is read by itself with all its versions. With more,
// the latest and default versions of all the account's templates are listed, and a template is read again only for the
// versions that [templateSet.missingVersions] returns.
const maxSingleReads = 8

// templateRef names a launch template by id, by name, or both.
type templateRef struct{ id, name string }

func (r templateRef) empty() bool { return r.id == "" && r.name == "" }

func (r templateRef) String() string {
	return cmp.Or(r.name, r.id)
}

// key returns the ID, or else the name.
func (r templateRef) key() string {
	return cmp.Or(r.id, r.name)
}

// template is a launch template with the versions that were read.
type template struct {
	id, name      string
	versions      map[int64]*version
	latest        int64 // 0 if not known
	defaultNumber int64 // the default version; 0 if not known
	complete      bool  // all versions were read
}

// countOlder returns the number of versions before one, or the maximum possible if not all were read.
func (t *template) countOlder(number int64) int {
	if !t.complete {
		return int(number - 1)
	}
	n := 0
	for v := range t.versions {
		if v < number {
			n++
		}
	}
	return n
}

// version is one version of a launch template.
type version struct {
	template *template
	number   int64
	hash     string // of the user-data; empty if there is none
	content  string // of all that an instance is launched from; empty if not returned
	boot     *cloud.BootConfig
	bootErr  error // why boot is nil
	profile  string
	sgs      []string

	machineType, image string
	notOfKops          []string
	// data is nil if it was not returned.
	data *types.ResponseLaunchTemplateData
}

func (v *version) numberText() string { return strconv.FormatInt(v.number, 10) }

// templateSet holds templates by id and by name.
type templateSet struct {
	mu    sync.Mutex // guards the fields below
	byKey map[string]*template
	errs  map[string]error // why a template is not there, by key
}

// find returns the launch template version that want names, from those read: a number, $Latest, or $Default or empty.
func (s *templateSet) find(ref templateRef, want string) (*version, error) {
	if ref.empty() {
		return nil, errors.New("no launch template is specified")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	t, readErr := s.byKey[ref.key()], s.errs[ref.key()]
	switch {
	case t == nil && readErr != nil:
		return nil, readErr
	case t == nil:
		return nil, fmt.Errorf("launch template %s: %w", ref, cloud.ErrNotFound)
	}
	number := int64(0)
	switch want {
	case "$Latest":
		number = t.latest
	case "$Default", "":
		number = t.defaultNumber
	default:
		number, _ = strconv.ParseInt(want, 10, 64) // 0 is no version
	}
	v, ok := t.versions[number]
	switch {
	case !ok && readErr != nil:
		return nil, readErr
	case !ok && t.complete:
		return nil, fmt.Errorf("launch template %s, version %s: %w", t.name, want, cloud.ErrNotFound)
	case !ok:
		return nil, fmt.Errorf("launch template %s: version %s was not read", t.name, want)
	}
	return v, nil
}

// add adds a launch template version to the set. hasLatest is true if the list that it is from includes the
// template's latest version.
func (s *templateSet) add(in types.LaunchTemplateVersion, hasLatest bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id, name := aws.ToString(in.LaunchTemplateId), aws.ToString(in.LaunchTemplateName)
	t, ok := s.byKey[id]
	if !ok {
		t = &template{id: id, name: name, versions: map[int64]*version{}}
		s.byKey[id], s.byKey[name] = t, t
	}
	v := &version{template: t, number: aws.ToInt64(in.VersionNumber)}
	if _, ok := t.versions[v.number]; ok {
		return
	}
	t.versions[v.number] = v
	if hasLatest {
		t.latest = max(t.latest, v.number)
	}
	if aws.ToBool(in.DefaultVersion) {
		t.defaultNumber = v.number
	}
	d := in.LaunchTemplateData
	if d == nil {
		v.bootErr = errors.New("user-data was not returned")
		return
	}
	v.hash, v.boot, v.bootErr = readUserData(aws.ToString(d.UserData))
	v.content, v.data = contentHash(d), d
	v.machineType, v.image, v.notOfKops = string(d.InstanceType), aws.ToString(d.ImageId), settingsNotOfKops(d)
	if p := d.IamInstanceProfile; p != nil {
		v.profile = cmp.Or(aws.ToString(p.Name), profileName(aws.ToString(p.Arn)))
	}
	v.sgs = d.SecurityGroupIds
	if len(d.NetworkInterfaces) > 0 {
		v.sgs = d.NetworkInterfaces[0].Groups
	}
}

// contentHash returns the hexadecimal SHA-256 of a version's content. The order of tags, disks and security groups makes no
// difference, nor do tags of the template itself.
func contentHash(d *types.ResponseLaunchTemplateData) string {
	c := *d
	c.SecurityGroupIds = sortedBy(d.SecurityGroupIds, strings.Clone)
	c.BlockDeviceMappings = sortedBy(d.BlockDeviceMappings, func(m types.LaunchTemplateBlockDeviceMapping) string { return aws.ToString(m.DeviceName) })
	tags := slices.DeleteFunc(slices.Clone(d.TagSpecifications), func(t types.LaunchTemplateTagSpecification) bool {
		return t.ResourceType == types.ResourceTypeLaunchTemplate
	})
	c.TagSpecifications = sortedBy(tags, func(t types.LaunchTemplateTagSpecification) string { return string(t.ResourceType) })
	for i, t := range c.TagSpecifications {
		c.TagSpecifications[i].Tags = sortedBy(t.Tags, func(t types.Tag) string { return aws.ToString(t.Key) })
	}
	c.NetworkInterfaces = slices.Clone(d.NetworkInterfaces)
	for i, n := range c.NetworkInterfaces {
		c.NetworkInterfaces[i].Groups = sortedBy(n.Groups, strings.Clone)
	}
	data, err := json.Marshal(c)
	if err != nil {
		return "" // unknown
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// sortedBy returns a sorted copy, nil if it is empty: AWS returns either.
func sortedBy[T any](all []T, key func(T) string) []T {
	return slices.SortedStableFunc(slices.Values(all), func(a, b T) int { return strings.Compare(key(a), key(b)) })
}

// readUserData decodes EC2's base64 user-data, and returns its SHA-256 and the kOps boot configuration in it.
func readUserData(encoded string) (hash string, boot *cloud.BootConfig, readErr error) {
	data, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return "", nil, errors.New("user-data is not base64")
	}
	boot, readErr = bootconfig.Parse(data)
	if len(data) > 0 {
		hash = bootconfig.Hash(data)
	}
	return hash, boot, readErr
}

// readTemplates reads the groups' launch templates: the versions of the next instances and of existing ones.
func (l *lookup) readTemplates(ctx context.Context, groups []*group) *templateSet {
	set := &templateSet{byKey: map[string]*template{}, errs: map[string]error{}}
	wanted := wantedTemplates(groups)
	if len(wanted) <= maxSingleReads {
		forEach(wanted, func(w templateRequest) { l.readAllTemplateVersions(ctx, set, w.ref) })
		return set
	}
	if err := l.readLatestAndDefault(ctx, set, wanted); err != nil {
		for _, w := range wanted {
			set.errs[w.ref.key()] = err
		}
		return set
	}
	var missing []templateRequest
	for _, w := range wanted {
		if w.versions = set.missingVersions(w); len(w.versions) > 0 {
			missing = append(missing, w)
		}
	}
	forEach(missing, func(w templateRequest) { l.readVersions(ctx, set, w) })
	return set
}

// templateRequest is a template and the versions of it to read.
type templateRequest struct {
	ref      templateRef
	versions []string
}

// wantedTemplates returns the templates of the groups and their instances, each once.
func wantedTemplates(groups []*group) []templateRequest {
	var (
		order []*templateRequest
		seen  = map[string]*templateRequest{}
		asked = map[[2]string]bool{}
	)
	add := func(ref templateRef, version string) {
		if ref.empty() {
			return
		}
		w, ok := seen[ref.key()]
		if !ok {
			w = &templateRequest{ref: ref}
			seen[ref.key()] = w
			order = append(order, w)
		}
		if k := [2]string{ref.key(), version}; !asked[k] && version != "" {
			asked[k] = true
			w.versions = append(w.versions, version)
		}
	}
	for _, g := range groups {
		add(g.from, g.version)
		for _, m := range g.machines {
			add(m.from, m.Version)
		}
	}
	return lists.Map(order, func(w *templateRequest) templateRequest { return *w })
}

// missingVersions returns the versions of w that have not been read. If there is none, and it is in doubt whether the template has old
// versions, it returns the one before the latest.
func (s *templateSet) missingVersions(w templateRequest) (missing []string) {
	for _, v := range w.versions {
		if _, err := s.find(w.ref, v); err != nil {
			missing = append(missing, v)
		}
	}
	if latest, err := s.find(w.ref, "$Latest"); err == nil && len(missing) == 0 && latest.mayBeTheOnlyOneLeft() {
		return []string{strconv.FormatInt(latest.number-1, 10)}
	}
	return missing
}

// mayBeTheOnlyOneLeft reports whether a migration may have deleted all earlier versions. None has while workers still boot by gossip.
func (v *version) mayBeTheOnlyOneLeft() bool {
	gossips := bootconfig.Path(v.boot) == cloud.BootGossip && v.boot.Role == cluster.RoleNode
	return v.number > 1 && len(v.template.versions) == 1 && !gossips
}

func (l *lookup) readAllTemplateVersions(ctx context.Context, set *templateSet, ref templateRef) {
	in := &ec2.DescribeLaunchTemplateVersionsInput{MaxResults: aws.Int32(200)}
	in.LaunchTemplateId, in.LaunchTemplateName = ref.idOrName()
	err := l.forEachTemplateVersion(ctx, in, ref.String(), func(v types.LaunchTemplateVersion) { set.add(v, true) })
	set.mu.Lock()
	defer set.mu.Unlock()
	if err != nil {
		set.errs[ref.key()] = err
		return
	}
	if t := set.byKey[ref.key()]; t != nil {
		t.complete = true
	}
}

// readLatestAndDefault reads the latest and the default version of all launch templates, and keeps the wanted ones.
func (l *lookup) readLatestAndDefault(ctx context.Context, set *templateSet, wanted []templateRequest) error {
	keep := map[string]bool{}
	for _, w := range wanted {
		keep[w.ref.id], keep[w.ref.name] = true, true
	}
	delete(keep, "")
	in := &ec2.DescribeLaunchTemplateVersionsInput{MaxResults: aws.Int32(200), Versions: []string{"$Latest", "$Default"}}
	return l.forEachTemplateVersion(ctx, in, "newest and default versions of all launch templates", func(v types.LaunchTemplateVersion) {
		if keep[aws.ToString(v.LaunchTemplateId)] || keep[aws.ToString(v.LaunchTemplateName)] {
			set.add(v, true)
		}
	})
}

// readVersions reads the given versions of one template.
func (l *lookup) readVersions(ctx context.Context, set *templateSet, w templateRequest) {
	in := &ec2.DescribeLaunchTemplateVersionsInput{Versions: w.versions}
	in.LaunchTemplateId, in.LaunchTemplateName = w.ref.idOrName()
	read := 0
	err := l.forEachTemplateVersion(ctx, in, w.ref.String(), func(v types.LaunchTemplateVersion) {
		set.add(v, false)
		read++
	})
	switch {
	case errors.Is(err, cloud.ErrNotFound), err == nil && read < len(w.versions):
		// A version is deleted, which can fail the call for the others, too.
		l.readAllTemplateVersions(ctx, set, w.ref)
	case err != nil:
		set.mu.Lock()
		defer set.mu.Unlock()
		set.errs[w.ref.key()] = err
	}
}

// idOrName returns the ID or the name for a call, which accepts only one of them.
func (r templateRef) idOrName() (id, name *string) {
	if r.id != "" {
		return aws.String(r.id), nil
	}
	return nil, aws.String(r.name)
}

func (l *lookup) forEachTemplateVersion(ctx context.Context, in *ec2.DescribeLaunchTemplateVersionsInput, callLabel string, f func(types.LaunchTemplateVersion)) error {
	for {
		out, err := call(ctx, &l.recorder, describeTemplateVersions, callLabel, l.ec2.DescribeLaunchTemplateVersions, in)
		if err != nil {
			return err
		}
		for _, v := range out.LaunchTemplateVersions {
			f(v)
		}
		if in.NextToken = out.NextToken; aws.ToString(in.NextToken) == "" {
			return nil
		}
	}
}
