package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// admit returns the site's policy for the job, or a Failure if the site must not or cannot run it.
func (s *Steps) admit(ctx context.Context, d *definition.Definition) (*job.Permission, error) {
	if err := s.checkDefinitionLimits(d); err != nil {
		return nil, err
	}
	s.Batch.LearnCapacity(ctx) // after a restart, a lease can be there before the first answer
	site, err := s.Allow(d, &s.Lease)
	if errors.Is(err, job.ErrUndecided) || errors.Is(err, job.ErrNoSandbox) {
		return nil, job.Failf(definition.ClassSiteTransient, "site %s: %v", s.Site, err)
	}
	if err != nil {
		return nil, s.PolicyFailure(err)
	}
	if site.Sandbox == batch.Outside && d.WantsIsolation() && s.CutsNetwork { // that is the user's wish, whatever the rule allows
		site.Sandbox = batch.Inside
	}
	if err := s.checkSearchPaths(&site); err != nil {
		return nil, err
	}
	return &site, s.checkCapabilities(d, &site)
}

// checkSearchPaths returns a Failure if the policy has software in a folder that the job's sandbox hides. The job would
// silently find another program or library of the same name.
func (s *Steps) checkSearchPaths(p *job.Permission) error {
	if !s.InSandbox(p.Sandbox) || s.SandboxHides == nil || p.Image != "" {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(p.Variables)) {
		if !strings.HasSuffix(name, "PATH") {
			continue
		}
		for _, dir := range filepath.SplitList(p.Variables[name]) {
			isMounted := func(folder string) bool { return strings.HasPrefix(dir+"/", folder+"/") }
			if filepath.IsAbs(dir) && s.SandboxHides(dir) && !slices.ContainsFunc(p.ReadOnly, isMounted) {
				return job.Failf(definition.ClassSiteConfig, "site %s cannot run the job: its policy has %s in %s, and "+
					"its sandbox hides that directory; the site's administrator must move the software", s.Site, dir, name)
			}
		}
	}
	return nil
}

// checkCapabilities returns a Failure if the job needs something that its part of the batch system does not have, or
// another version of a software. The coordinators know both from the polls, so this is a second check.
func (s *Steps) checkCapabilities(d *definition.Definition, p *job.Permission) error {
	has, class := s.Capabilities(p.Placement), definition.ClassSiteConfig
	if own := d.OwnSite(); own.AsWritten || own.QOS != "" || own.Partition != "" && has.NodeCores == 0 {
		return nil // the batch system decides: a QoS can lift limits, and a partition can be hidden
	}
	missing := cmp.Or(MissingCapability(d, &s.Lease, has), wrongVersion(d, p.Software))
	if missing == "" {
		return nil
	}

	// Kinds change when a node is drained, and limits when the batch system is reconfigured. Another site may take the job.
	has.Kinds, has.Limits = nil, siteapi.JobLimits{}
	if cmp.Or(MissingCapability(d, &s.Lease, has), wrongVersion(d, p.Software)) == "" {
		class = definition.ClassSiteTransient
	}
	return job.Failf(class, "site %s cannot run the job: %s", s.Site, missing)
}

// wrongVersion returns which software the job needs in another version than the installed one, for people.
func wrongVersion(d *definition.Definition, installed []siteapi.Software) string {
	for _, has := range installed {
		for _, needs := range d.Software {
			if needs.Name == has.Name && !definition.Satisfies(has.Version, needs.Version) {
				return fmt.Sprintf("the job needs %s %s, and the site has %s", needs.Name, needs.Version, has.Version)
			}
		}
	}
	return ""
}

// checkDefinitionLimits returns a Failure if the lease exceeds the maxima of the definition. The coordinators do not
// allow this to users. So it protects the site from an attacker who controls a coordinator.
func (s *Steps) checkDefinitionLimits(d *definition.Definition) error {
	r, l := s.Lease.Resources, d.Limits
	for _, c := range []struct {
		what      string
		has, most int64
	}{
		{"nodes", int64(r.Nodes), int64(l.Nodes.Max)},
		{"tasks", int64(r.Tasks), int64(max(l.Tasks.Max, r.Nodes))}, // each node has at least one task
		{"cores per task", int64(r.Cores), int64(l.Cores.Max)},
		{"GPUs per task", int64(r.GPUs), int64(l.GPUs.Max)},
		{"bytes of memory", r.MemoryBytes, int64(l.Memory.Max)},
		{"bytes of scratch space", r.ScratchBytes, int64(l.Scratch.Max)},
	} {
		if c.has > c.most {
			return job.Failf(definition.ClassSiteConfig, "site %s: the job requests %d %s; the definition allows %d",
				s.Site, c.has, c.what, c.most)
		}
	}

	if limit, most := s.TimeLeft(), d.Duration.Max.Std(); limit <= 0 || limit > most {
		return job.Failf(definition.ClassSiteConfig, "site %s: the job's time limit is %v; the definition allows %v",
			s.Site, limit, most)
	}
	return nil
}

// MissingCapability returns what a job needs and a part of the batch system does not have, for people. It is empty if
// the job can run there.
func MissingCapability(d *definition.Definition, lease *siteapi.Lease, has siteapi.Capabilities) string {
	short := has.Shortage(lease.Resources.Demand())
	switch {
	case short.Of != "":
		return describeShortage(short)
	case has.MaxSeconds > 0 && (lease.RunLimitSeconds == 0 || int64(LeastWallTime(d, lease).Seconds()) > has.MaxSeconds):
		return fmt.Sprintf("the job's time limit is longer than the site's maximum of %d s", has.MaxSeconds)
	case d.NeedsIsolation() && !slices.Contains(has.Features, siteapi.FeatureIsolation):
		return "the job needs a sandbox without network access"
	case d.Run.Launcher != "" && !slices.Contains(has.Features, siteapi.FeatureMPI):
		return "the job needs MPI, and the site cannot start MPI programs"
	}
	return ""
}

func describeShortage(s siteapi.Shortage) string {
	if s.Need < s.Limit {
		return fmt.Sprintf("jobs at this site must use at least %d nodes, and this job uses %d", s.Limit, s.Need)
	}
	unit := string(s.Of)
	switch s.Of {
	case siteapi.GPUs:
		unit = "GPUs"
	case siteapi.Memory:
		unit, s.Need, s.Limit = "MiB of memory", s.Need>>20, s.Limit>>20
	}
	if s.OnNode {
		unit += " on one node"
	}
	return fmt.Sprintf("the job needs %d %s, and the site has %d", s.Need, strings.TrimSpace(unit+" "+s.Among), s.Limit)
}

// LeastWallTime returns the wall time that a site must allow for a lease.
func LeastWallTime(d *definition.Definition, lease *siteapi.Lease) time.Duration {
	return definition.LeastWallTime(time.Duration(lease.RunLimitSeconds)*time.Second, d.ShortestPart())
}
