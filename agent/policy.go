package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"sync"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/steps"
	"consort/agent/batch"
	"consort/agent/environment"
	"consort/agent/policy"
	"consort/agent/sandbox"
	"consort/agent/software"
	"consort/agent/stay"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/packages"
	"consort/shared/siteapi"
)

// policyCheckInterval is how often the agent checks whether the policy has changed, while a poll is held.
const policyCheckInterval = 2 * time.Second

// policyFile is the site's policy with the pinned digests. It is read again when one of the two files changes.
//
// While a file cannot be read, the agent accepts no jobs, because an administrator may be about to forbid something.
// It refuses no job for good either, because a typing error is no decision about a job. Results are still uploaded.
type policyFile struct {
	rulesFile, pinsFile watchedFile
	logger              *slog.Logger
	// checkPlacement returns an error if the batch system does not support what a rule sets.
	checkPlacement func(batch.Placement) error
	// capabilities returns what one attempt may use in a part of the batch system. It is set before the first lease.
	capabilities func(batch.Placement) siteapi.Capabilities
	// batchProblem returns why a part of the batch system takes no jobs at the moment. It is set with capabilities.
	batchProblem func(batch.Placement) string
	federation   string // its id; it is set with capabilities
	site, system string // likewise
	refusals     refusals

	cfg            Config                              // likewise
	sandboxAt      func(batch.Placement) sandbox.Proof // likewise
	sandboxProblem func(batch.Placement) string        // likewise

	mu      sync.Mutex
	policy  *policy.Policy // the last one that could be read
	pins    policy.Pins
	readErr error // of the last reading; nil: there was none
	offer   *packages.Offer
}

// openPolicy reads the policy at path. The file with the pinned digests is next to it, or in the folder state if this
// account cannot write next to the policy.
func openPolicy(
	path, state string, checkPlacement func(batch.Placement) error, logger *slog.Logger,
) *policyFile {
	dir := filepath.Dir(path)
	if !isWritable(dir) {
		dir = state
	}

	p := &policyFile{
		rulesFile: watchedFile{path: path}, pinsFile: watchedFile{path: filepath.Join(dir, policy.PinsFile)},
		checkPlacement: checkPlacement, logger: logger,
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.readErr = p.read(); p.readErr != nil {
		p.logReadError()
	}
	return p
}

// watchedFile detects that a file has changed.
type watchedFile struct {
	path         string
	infoWhenRead fs.FileInfo // nil: the file was missing
}

// remember must be called before the file is read. A change during the reading is then detected the next time.
func (f *watchedFile) remember() { f.infoWhenRead, _ = os.Stat(f.path) }

func (f *watchedFile) hasChanged() bool {
	info, _ := os.Stat(f.path)
	if info == nil || f.infoWhenRead == nil {
		return info != f.infoWhenRead
	}
	return !os.SameFile(info, f.infoWhenRead) || !info.ModTime().Equal(f.infoWhenRead.ModTime()) ||
		info.Size() != f.infoWhenRead.Size()
}

func (p *policyFile) read() error {
	p.rulesFile.remember()
	p.pinsFile.remember()
	now, err := policy.Load(p.rulesFile.path)
	if err != nil {
		return err
	}
	for i := range now.Allow {
		if err := p.checkPlacement(PlacementOf(&now.Allow[i])); err != nil {
			return fmt.Errorf("%s: rule %d: %w", p.rulesFile.path, i+1, err)
		}
	}
	pinned, err := policy.LoadPins(p.pinsFile.path)
	if err != nil {
		return err
	}
	if p.policy == nil || !reflect.DeepEqual(p.policy, now) { // not after each new pin
		p.refusals.forget()
		for _, warning := range append(now.Ignored.Warnings(), now.Warnings...) {
			p.logger.Warn(warning)
		}
	}
	p.policy, p.pins, p.offer = now, pinned, environment.Offer(now)
	return nil
}

// PlacementOf returns where the batch system runs the jobs of a rule.
func PlacementOf(rule *policy.Rule) batch.Placement {
	return batch.Placement{Partition: rule.Partition, Account: rule.Account, QOS: rule.QOS, Options: rule.Options}
}

// CheckRule returns an error if the batch system does not support what a rule sets.
func (c *Config) CheckRule(rule *policy.Rule) error {
	return batchSystems[c.Batch.System].checkPlacement(PlacementOf(rule))
}

// Rules reads the policy and its pins. Its result returns the first rule that allows a version of a code, or nil.
func (c *Config) Rules() func(name, version, digest string) *policy.Rule {
	p := openPolicy(c.Policy, c.State, func(batch.Placement) error { return nil }, slog.New(slog.DiscardHandler))
	return func(name, stored, digest string) *policy.Rule {
		version, _ := ids.SplitDraft(stored)
		r := policy.Request{
			Definition: name, Version: version, Digest: digest, Draft: ids.IsDraft(stored), Pinned: p.pins[name][stored],
		}
		for i := 0; p.readErr == nil && ids.ValidStoredVersion(stored) && i < len(p.policy.Allow); i++ {
			if rule := &p.policy.Allow[i]; rule.AllowsCode(r) {
				return rule
			}
		}
		return nil
	}
}

// current returns the policy, and reads it again if it has changed. The caller holds mu.
func (p *policyFile) current() (*policy.Policy, error) {
	if p.readErr == nil && !p.rulesFile.hasChanged() && !p.pinsFile.hasChanged() {
		return p.policy, nil
	}
	before := p.readErr
	p.readErr = p.read()
	switch {
	case p.readErr == nil:
		p.logger.Info("reloaded the changed site policy", "file", p.rulesFile.path)
	case before == nil || before.Error() != p.readErr.Error():
		p.logReadError()
	}
	return p.policy, p.readErr
}

func (p *policyFile) logReadError() {
	p.logger.Error("cannot read the site's policy; no new jobs are accepted, results are still uploaded",
		"error", p.readErr)
}

// match returns the policy and the number of the rule that allows a request, or why it is refused. If the rule allows
// a version by its number, match pins the digest of the first request. It sets Request.Pinned.
func (p *policyFile) match(r *policy.Request) (*policy.Policy, int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, err := p.current()
	if err != nil {
		return nil, 0, job.ErrUndecided // current has logged the reason
	}

	if !r.Draft { // the drafts of a version differ from each other, and from what is published later
		r.Pinned = p.pins[r.Definition][r.Version]
	}
	number, err := now.Match(*r)
	switch {
	case err != nil && r.Pinned != "" && r.Pinned != r.Digest:
		p.logger.Error("refused a job", "error", err, "pins", p.pinsFile.path)
		return nil, 0, err
	case err != nil:
		return nil, 0, err
	case r.Pinned == "" && !r.Draft && now.Allow[number-1].ByVersion():
		if err := p.pin(*r); err != nil {
			p.logger.Error("cannot accept a job, because the digest of its definition cannot be pinned (saved in "+
				"pins.toml, which records the files that this site accepts for each version)", "error", err)
			return nil, 0, job.ErrUndecided
		}
	}
	return now, number, nil
}

// pin stores the digest of a request's definition.
func (p *policyFile) pin(r policy.Request) error {
	if err := policy.AddPin(p.pinsFile.path, r.Definition, r.Version, r.Digest); err != nil {
		return err
	}
	return p.read()
}

// allowLease decides by the policy whether the job of a lease may run, and with which limits.
func (p *policyFile) allowLease(d *definition.Definition, lease *siteapi.Lease) (job.Permission, error) {
	if why := d.Reproduction.Distrust(p.site); why != "" {
		return job.Permission{}, errors.New(why)
	}

	var urls []string
	for _, in := range lease.Inputs {
		if in.URL != "" {
			urls = append(urls, in.URL)
		}
	}

	size := lease.Resources.Total()
	if d.IsLeftToSlurm() && d.OwnSite().Name == p.site {
		size = siteapi.Resources{}.Total()
	}

	request := policy.Request{
		Definition: ruleName(d), Key: p.signer(d, lease), Version: d.Version, Digest: lease.Definition.Digest, Owner: lease.Owner,
		Draft: ids.IsDraft(lease.Definition.Version),
		Cores: size.Cores, MemoryBytes: size.MemoryBytes,
		Duration: steps.LeastWallTime(d, lease), URLs: urls,
		Fits: func(rule *policy.Rule) bool {
			return steps.MissingCapability(d, lease, p.capabilities(PlacementOf(rule))) == "" &&
				(p.cfg.SandboxOf(rule) != batch.Inside || p.cfg.outsideNeed(d, lease, p.policy) == "")
		},
		Blocked: func(rule *policy.Rule) bool {
			return p.problem(rule.Subject(), PlacementOf(rule), p.cfg.SandboxOf(rule)) != ""
		},
	}
	now, number, err := p.match(&request)
	if err != nil {
		return job.Permission{}, err
	}

	permission, err := permissionOf(now, d)
	permission.Access = now.AccessFor(request)
	rule := &now.Allow[number-1]
	permission.Rule, permission.MaxOutput, permission.Placement = number, int64(rule.MaxOutput), PlacementOf(rule)
	permission.MaxDuration, permission.Sandbox = rule.MaxDuration.Std(), p.cfg.SandboxOf(rule)
	if permission.Sandbox == batch.Inside {
		if need := p.cfg.outsideNeed(d, lease, now); need != "" {
			return permission, &policy.Refusal{Rule: number, Clause: "sandbox", Why: siteapi.NeedsOutside(need)}
		}
		proof := p.sandboxAt(permission.Placement)
		if !proof.Works() { // a trial job has failed since the poll
			return permission, job.ErrNoSandbox
		}
		permission.Hidden = proof.Hidden
	}
	if ids.IsPersonal(p.site) {
		permission.StayRoom = stay.Room{} // the coordinators would refuse such results
	}
	if own := d.OwnSite(); own.Name != "" { // its refusals say nothing about the rule
		if err == nil {
			err = p.placeScript(own, &permission.Placement)
		}
		return permission, err
	}
	p.refusals.allowed(d, permission.Placement)
	return permission, err
}

// accessHolds is policy.Policy.Holds for the last policy that could be read.
func (p *policyFile) accessHolds(access policy.Access) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.policy == nil || p.policy.Holds(access)
}

// problem returns why a rule gets no jobs at the moment. It is empty if it does.
func (p *policyFile) problem(definition string, where batch.Placement, confinement batch.Confinement) string {
	problem := cmp.Or(p.batchProblem(where), p.refusals.problem(definition, where))
	if problem == "" && confinement == batch.Inside {
		return p.sandboxProblem(where)
	}
	return problem
}

// permissionOf returns what a policy gives to a code under any rule.
func permissionOf(p *policy.Policy, d *definition.Definition) (job.Permission, error) {
	var names []string
	for _, s := range softwareOf(d) {
		names = append(names, s.Name)
	}
	installed, image := p.Installed(names...)
	setup, err := software.Choose(p, softwareOf(d))
	var offer *packages.Offer
	if d.Packages != nil {
		offer = environment.Offer(p)
	}
	var room stay.Room
	room.Bytes, room.Seconds = p.Stay.Room()
	return job.Permission{
		Software: installed, Image: image, Variables: p.Variables(names...), Setup: setup, ReadOnly: p.ReadOnlyFolders(),
		URLs: p.Fetch.URLs, MaxInput: p.Fetch.MaxBytes(), Data: p.Data, MaxUnpacked: p.Unpack.MaxBytes(),
		Access: p.AccessOf(""), Restrictions: p.Restrictions,
		Cache: p.Cache, StayRoom: room, Packages: p.Packages, Offer: offer,
		VariablesOver: func(login map[string]string) map[string]string { return p.VariablesOver(login, names...) },
	}, err
}

// policySummary is what a poll reports about the policy, so that the coordinators lease no job that it refuses.
type policySummary struct {
	accepts []siteapi.AcceptRule
	// placements are where the batch system runs the jobs of each rule.
	placements []batch.Placement
	sandboxes  []batch.Confinement // of each rule
	urls       []string            // patterns of the URLs that may be fetched
	data       []string            // URLs of the data folders
	restricted []siteapi.Restriction
	tags       []string          // words by which users choose sites
	software   map[string]string // declared versions by name
	containers []string          // features
	images     siteapi.Images
	energy     *siteapi.Energy
	tests      string // see siteapi.PollRequest.Tests
	drain      bool   // true: no job is accepted
	problem    string // why
	exposure   Exposure
	disk       siteapi.DiskOffer
	suspects   []siteapi.Suspect

	packages     *policy.Packages
	installs     *packages.Offer
	environments []siteapi.Environment
}

func (r policySummary) equal(other policySummary) bool { return reflect.DeepEqual(r, other) }

// summary returns what the next poll reports about the policy.
func (p *policyFile) summary() policySummary {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, err := p.current()
	if err != nil {
		return policySummary{accepts: []siteapi.AcceptRule{}, drain: true, problem: describePolicyError(err)}
	}

	accepts := []siteapi.AcceptRule{}
	var placements []batch.Placement
	var sandboxes []batch.Confinement
	for _, r := range now.Allow {
		placements = append(placements, PlacementOf(&r))
		sandboxes = append(sandboxes, p.cfg.SandboxOf(&r))
		accepts = append(accepts, siteapi.AcceptRule{
			Definition: r.Subject(), Keys: r.Keys, Digests: r.Digests, Versions: r.Versions, Drafts: r.Drafts, Owners: r.Owners,
			MaxCores: r.MaxCores, MaxMemoryBytes: int64(r.MaxMemory), MaxSeconds: int64(r.MaxDuration.Std().Seconds()),
		})
	}
	return policySummary{accepts: accepts, placements: placements, sandboxes: sandboxes, urls: now.Fetch.URLs, tags: now.Tags,
		data: now.DataURLs(), software: now.Versions(), containers: append(now.Containers(), scriptFeatures(now)...), images: now.Images(),
		restricted: now.Restrictions, energy: now.Energy.Factors(), tests: p.testsVersion(), packages: now.Packages, installs: p.offer}
}

// testsVersion returns a text that changes with the policy, or "" if the site runs no tests. It is not a hash, because a
// policy can have secrets. The caller holds mu.
func (p *policyFile) testsVersion() string {
	info := p.rulesFile.infoWhenRead
	if !p.policy.Tests || info == nil {
		return ""
	}
	return fmt.Sprintf("%d-%d", info.ModTime().UnixNano(), info.Size())
}

// describePolicyError describes an error in the policy for people at other sites. It names the place of the first
// error, but neither folders of this machine nor values, which may be secret.
func describePolicyError(err error) string {
	var path *fs.PathError
	if list := config.List(err); len(list) > 0 {
		first := *list[0]
		first.File = filepath.Base(first.File)
		if !first.Unknown {
			first.Problem = "not valid; see the agent's log at the site"
		}
		return "the site's policy cannot be read: " + first.Error()
	}
	if errors.As(err, &path) {
		return fmt.Sprintf("the site's policy cannot be read: %s: %v", filepath.Base(path.Path), path.Err)
	}
	return "the site's policy cannot be read"
}

// watchPolicy makes the agent report a changed policy at once, instead of after the held poll. It also ends
// the jobs that would see data which the policy has restricted since.
func (a *Agent) watchPolicy(ctx context.Context) {
	for a.rest.Sleep(ctx, policyCheckInterval, restingGap) == nil {
		a.reportPolicy()
		for _, at := range a.allAttempts() {
			at.CheckAccess()
		}
	}
}
