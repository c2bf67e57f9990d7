package state

import (
	"strings"
	"time"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// MaxShare is the greatest share of a group.
const MaxShare = 1_000

// weekOf returns the number of a week since 1970. The core time of an owner is halved at the end of each.
func weekOf(us int64) int64 { return us / (7 * 24 * time.Hour).Microseconds() }

// Computing is what an owner has used of the sites, halved at the end of each week.
type Computing struct{ CoreSeconds, GPUSeconds int64 }

// computingAt returns the use of an owner as it counts at a time.
func (u *Usage) computingAt(us int64) Computing {
	weeks := max(0, weekOf(us)-u.Week)
	return Computing{u.CoreSeconds >> weeks, u.GpuSeconds >> weeks}
}

// countCoreTime adds the core time of an attempt to that of the job's owner: of all cores and GPUs, since the code
// started. A lost attempt can continue and end again, so what was counted before is subtracted.
func (t *tx) countCoreTime(j *Job, a *Attempt) {
	if a.RunningUs == 0 || j.Deleted {
		return
	}
	resources := t.spec(j.Id).Resources
	added := longestRunUs(j, a, t.now)/1e6*CoresOf(resources) - a.CoreSeconds
	if added <= 0 {
		return
	}
	if a.CoreSeconds += added; ids.IsPersonal(a.Site) { // it takes nothing from other users
		return
	}
	u := t.usage(j.Owner)
	before := u.computingAt(t.now)
	u.CoreSeconds, u.GpuSeconds, u.Week = before.CoreSeconds+added, before.GPUSeconds, weekOf(t.now)
	if levelOf(t.batch.meta) >= command.LevelThirdRelease {
		u.GpuSeconds += added / CoresOf(resources) * gpusOf(resources)
	}
	t.saveUsage(j.Owner, u)
}

// longestRunUs returns for how long the code of an attempt can have run until a time. It cannot run for longer than its
// run limit; the rest is silence of the site, or the upload.
func longestRunUs(j *Job, a *Attempt, untilUs int64) int64 {
	if j.RunLimitSeconds > 0 {
		untilUs = min(untilUs, addSeconds(a.RunningUs, j.RunLimitSeconds))
	}
	return untilUs - a.RunningUs
}

// CoresOf returns the number of cores that a job reserves: at least one.
func CoresOf(r *command.Resources) int64 { return ofAllTasks(r, max(1, r.GetCores())) }

func gpusOf(r *command.Resources) int64 { return ofAllTasks(r, max(0, r.GetGpus())) }

func ofAllTasks(r *command.Resources, ofOne int32) int64 {
	const greatest = 1 << 20 // more is an error of a definition
	return min(greatest, max(1, int64(r.GetTasks()), int64(r.GetNodes()))*int64(ofOne))
}

// CoreSeconds returns the core time that an owner has used, halved at the end of each week.
func (v *View) CoreSeconds(owner string) (int64, error) {
	u, err := v.Usage(owner)
	return u.computingAt(v.meta.LastTimeUs).CoreSeconds, err
}

// AllComputing returns the use of all owners who have some.
func (v *View) AllComputing() (map[string]Computing, error) {
	used := map[string]Computing{}
	err := v.forEach(newKey(tagUsage), nil, func(item *badger.Item) (bool, error) {
		u := new(Usage)
		if err := item.Value(func(data []byte) error { return proto.Unmarshal(data, u) }); err != nil {
			return false, corruptRecord(item.Key(), err)
		}
		if n := u.computingAt(v.meta.LastTimeUs); n != (Computing{}) {
			owner := string(item.Key()[1 : len(item.Key())-2]) // a text ends with 2 bytes
			used[strings.ReplaceAll(owner, "\x00\xff", "\x00")] = n
		}
		return true, nil
	})
	return used, err
}

// FairGroup returns the group for which the jobs of an owner count, and its share of the cores: of the owner's groups
// the one with the greatest share, of equal ones the first by name.
func (a *Accounts) FairGroup(owner string) (name string, share int) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return fairGroup(owner, a.users[owner], func(name string) *Group { return a.groups[name] })
}

// fairGroup is FairGroup for the records of the owner and of groups. They are nil if there are none.
func fairGroup(owner string, u *User, group func(name string) *Group) (name string, share int) {
	names := u.Memberships() // sorted
	switch {
	case owner == "":
		names = []string{GroupAnonymous}
	case owner == siteapi.TestOwner: // no budget pays for tests, or stops them
		names = []string{owner}
	case len(names) == 0:
		names = []string{GroupUsers}
	}
	for _, n := range names {
		if s := group(n).ShareOrDefault(); s > share {
			name, share = n, s
		}
	}
	return name, share
}

// ShareOrDefault returns the share of a group; of one without a record, too.
func (g *Group) ShareOrDefault() int { return max(1, int(g.GetShare())) }

// RunSeconds returns for how long the code of a job ran in its last attempt with the parts before it, and the core time
// of all attempts.
func (v *View) RunSeconds(j *Job) (last, ofCores float64, err error) {
	if j.Epoch == 0 {
		return 0, 0, nil
	}
	spec, err := v.Spec(j.Id)
	if err != nil {
		return 0, 0, err
	}
	cores := float64(CoresOf(spec.Resources))
	for epoch := uint64(1); epoch <= j.Epoch; epoch++ {
		a, err := v.Attempt(j.Id, epoch)
		if err != nil {
			return 0, 0, err
		}
		if last = a.GetFacts().GetUsage().GetWallSeconds(); last == 0 { // the site has not reported it
			last = float64(a.CoreSeconds) / cores
		}
		ofCores += last * cores
		last += float64(a.EarlierPartsMs) / 1000
	}
	return last, ofCores, nil
}
