package batch

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/agent/jobfile"
	"consort/shared/retry"
	"consort/shared/wake"
)

const (
	// maxPackFiles is how many names are read in a folder, and at the start. A code can create any number.
	maxPackFiles = 100_000
	// maxLoadedPacks is how many packs an agent adopts from an earlier run.
	maxLoadedPacks = 1000
	// maxPackLookGap is the longest time between two looks at the files of a pack whose tickets any runner may take.
	maxPackLookGap = 2 * time.Second
	// lookCost limits the time for these looks to a tenth.
	lookCost = 10
)

// inPacks calls use with the folder of all packs. It follows no link out of that folder.
func (t *Tracker) inPacks(use func(*os.Root) error) error {
	folder := filepath.Join(t.cfg.Work, packsFolder)
	root, err := jobfile.OpenFolder(folder, folder)
	if err != nil {
		return err
	}
	defer root.Close()
	return use(root)
}

// createInPacks creates an empty file and the folders that it needs. It is no error if the file exists.
func (t *Tracker) createInPacks(name string) error {
	folder := filepath.Join(t.cfg.Work, packsFolder)
	f, err := jobfile.Create(folder, filepath.Join(folder, name), 0o600)
	if errors.Is(err, fs.ErrNotExist) {
		_ = os.Mkdir(folder, 0o700) // the next call has the error
		f, err = jobfile.Create(folder, filepath.Join(folder, name), 0o600)
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return f.Close()
}

func (t *Tracker) removeInPacks(name string) error {
	return t.inPacks(func(root *os.Root) error { return root.Remove(name) })
}

func (t *Tracker) listInPacks(name string) ([]string, error) {
	folder := filepath.Join(t.cfg.Work, packsFolder)
	return jobfile.List(folder, filepath.Join(folder, name), maxPackFiles)
}

// loadPacks adopts the packs and tickets of earlier runs of the agent, also if packing is off now.
func (t *Tracker) loadPacks() {
	folders, _ := t.listInPacks(".") // most sites have none
	for _, folder := range folders[:min(len(folders), maxLoadedPacks)] {
		if isPackName(folder) {
			t.pack(folder)
		} else if familyPattern.MatchString(folder) && len(t.tickets) < maxPackFiles {
			t.loadTickets(folder)
		}
	}
}

func (t *Tracker) loadTickets(family string) {
	names, _ := t.listInPacks(family) // a ticket that stays unknown is like a submit that arrives late
	for _, name := range names {
		predecessor := ""
		if m := reservedPattern.FindStringSubmatch(name); m != nil {
			predecessor, name = m[1], m[2]
		}
		if m := ticketPattern.FindStringSubmatch(name); m != nil && len(t.packs) < maxLoadedPacks {
			now := time.Now()
			p := t.pack(family + "-" + m[1])
			t.tickets[m[2]] = &ticket{
				pack: p, file: filepath.Join(family, name), since: now, written: now, predecessor: predecessor,
			}
		}
	}
}

// watchPacks keeps the files of packs and the Tracker in step. It never waits for the batch system.
func (t *Tracker) watchPacks(ctx context.Context) {
	var looks cost
	pause := time.Duration(0)
	for retry.Sleep(ctx, pause) == nil {
		begun := time.Now()
		t.abortPacked()
		t.dropOldTickets()
		t.mu.Lock()
		packs := slices.Collect(maps.Values(t.packs))
		t.mu.Unlock()
		if len(packs) == 0 {
			t.awaitWork(ctx, t.packsWanted, time.Minute)
			continue
		}

		due := t.familiesDueForLook()
		for _, p := range packs {
			if due[familyOf(p.name)] {
				t.lookForRunners(p)
			}
			t.setYield(p)
			t.markAvoided(p)
			t.sweepPack(p)
		}
		for family, tickets := range t.ticketsByFamily() {
			if due[family] {
				t.lookForTickets(family, tickets)
			}
		}
		wake.Up(t.runnersWanted)

		pause = 0
		if len(due) > 0 {
			looks.add(begun, true)
			pause = min(max(lookCost*looks.usual, lookGap), maxPackLookGap) - lookGap
		}
		awaitWake(ctx, t.ticketNews, lookGap)
	}
}

// lookForRunners notices which runners have started or ended, long before the queue says so. It removes the files of
// ended runners.
func (t *Tracker) lookForRunners(p *pack) {
	names, _ := t.listInPacks(p.name) // the queue has the same news later
	t.mu.Lock()
	old := p.dismissed
	p.dismissed = nil
	p.lookedAt = time.Now()
	p.hasYieldFile = slices.Contains(names, yieldFile)
	for _, name := range names {
		suffix := filepath.Ext(name)
		id := strings.TrimSuffix(name, suffix)
		switch r := p.runners[id]; {
		case r == nil && suffix == endSuffix && time.Since(p.submitted) > t.cfg.QueryGap:
			old = append(old, id)
		case r != nil && suffix == endSuffix && !r.isEnded:
			r.isEnded = true
			t.noteEnd()
		case r != nil && suffix == runSuffix && !r.isDismissed:
			note(&r.started, true)
		}
	}
	t.mu.Unlock()

	for _, id := range old {
		for _, suffix := range []string{runSuffix, endSuffix} {
			_ = t.removeInPacks(filepath.Join(p.name, id+suffix)) // or later, with the whole folder
		}
	}
}

// setYield shows the runners of a pack whether another owner waits for the same partition.
func (t *Tracker) setYield(p *pack) {
	t.mu.Lock()
	if p.plan == nil || time.Since(p.yieldChecked) < t.cfg.QueryGap/2 {
		t.mu.Unlock()
		return
	}
	p.yieldChecked = time.Now()
	yields := t.otherOwnerWaits(p.plan.runner)
	p.yields = yields
	isShown := yields == p.hasYieldFile
	t.mu.Unlock()
	if isShown {
		return
	}

	change := t.removeInPacks
	if yields {
		change = t.createInPacks
	}
	if change(filepath.Join(p.name, yieldFile)) != nil {
		return // it is repeated, and the window ends each runner anyway
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	p.hasYieldFile = yields
}

// otherOwnerWaits reports whether a job of another owner has not started for a while. The caller holds mu.
func (t *Tracker) otherOwnerWaits(own Spec) bool {
	partition := t.capacity.Partition(own.Placement.Partition).Name
	for _, j := range t.jobs {
		if k := t.tickets[j.spec.key()]; k != nil && k.isReserved() {
			continue // it waits for a slot, not for the batch system
		}
		waits := j.evidence.started == nil && !j.verdict.Record.Ended && !j.closed && j.verdict.State != Held &&
			!j.ref.Submitted.IsZero() && time.Since(j.ref.Submitted) >= t.cfg.QueryGap
		if waits && j.spec.Owner != own.Owner && t.capacity.Partition(j.spec.Placement.Partition).Name == partition {
			return true
		}
	}
	return false
}

// dropOldTickets removes the tickets that no attempt has asked for since the start of the agent.
func (t *Tracker) dropOldTickets() {
	var old []string
	t.mu.Lock()
	for key, k := range t.tickets {
		if k.job == nil && time.Since(k.since) > t.cfg.MaxMissing {
			old = append(old, k.path())
			delete(t.tickets, key)
		}
	}
	t.mu.Unlock()
	for _, file := range old {
		_ = t.removeInPacks(file) // a runner may have taken it
	}
}

// sweepPack removes a pack that has had neither tickets nor runners for a while.
func (t *Tracker) sweepPack(p *pack) {
	t.mu.Lock()
	if len(p.runners) > 0 || len(t.ticketsOf(p)) > 0 {
		p.used = time.Now()
	}
	isOver := t.lastQuery.Sub(p.used) >= sweepGap && time.Now().After(p.refusedUntil)
	if isOver {
		delete(t.packs, p.name)
	}
	t.mu.Unlock()
	if !isOver {
		return
	}

	t.unmarkAvoided(p)
	_ = t.removeInPacks(familyOf(p.name)) // other packs may have tickets there
	err := t.inPacks(func(root *os.Root) error { return root.RemoveAll(p.name) })
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.cfg.Logger.Warn("cannot remove the directory of a group of pilot jobs", "name", p.name, "error", err)
	}
}
