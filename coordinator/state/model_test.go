package state

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
	"consort/shared/uws"
)

// model is the state machine in a few lines, written from docs/developers/architecture.md and the comments of command.proto.
type model struct {
	jobs     map[string]*modelJob
	drained  bool     // the site obs
	closed   bool     // the definition
	chains   bool     // the cluster has the level for jobs that wait
	longJobs bool     // and that for checkpoints and more memory
	unleased []string // jobs that the last GrantLeases could not lease
}

type modelJob struct {
	phase    string
	deleted  bool
	epoch    uint64
	failures int
	attempts map[uint64]*modelAttempt
	inputs   []*command.Input
	request  string // describes the request; empty if an input is unknown
	result   uint64 // epoch of the attempt whose outputs are the results, 0: none
	seen     bool   // its owner has seen how it ended
	partial  bool   // the results are of an attempt that did not complete
	readers  string // names of the users and groups that can read it: each is one letter
	link     string // "", "valid" or "revoked"

	wasQueued bool
	placeUs   int64 // its place in the queue, as compare saw it first
	priority  int32
	first     bool

	hasCheckpoint bool // all checkpoints of a job have the same content
	fruitless     int

	version uint64 // as compare saw it last
}

type modelAttempt struct {
	site, state string
	closed      bool
	cancelling  bool
	staged      bool
	ran         bool
	silent      bool // lost because its site did not report
}

const (
	ok           = command.Result_OK
	notFound     = command.Result_NOT_FOUND
	illegalPhase = command.Result_ILLEGAL_PHASE
	staleEpoch   = command.Result_STALE_EPOCH
	incomplete   = command.Result_INCOMPLETE
)

func (j *modelJob) final() bool { return uws.Phase(j.phase).Final() }

func (j *modelJob) open() *modelAttempt {
	if a := j.attempts[j.epoch]; a != nil && !a.closed {
		return a
	}
	return nil
}

func (j *modelJob) abort() {
	if j.final() {
		return
	}
	j.phase = "ABORTED"
	if a := j.open(); a != nil {
		a.cancelling = true
	}
}

// step returns the result that a command must have, and makes its change. A refused command changes nothing.
func (m *model) step(body proto.Message) command.Result_Code {
	before := map[string]*modelJob{}
	for id, j := range m.jobs {
		before[id] = j.clone()
	}
	code := m.apply(body)
	if code != ok {
		maps.Copy(m.jobs, before)
	}
	return code
}

func (j *modelJob) clone() *modelJob {
	c := *j
	c.attempts = map[uint64]*modelAttempt{}
	for epoch, a := range j.attempts {
		attempt := *a
		c.attempts[epoch] = &attempt
	}
	return &c
}

func (m *model) apply(body proto.Message) command.Result_Code {
	switch c := body.(type) {
	case *command.CreateJob:
		return m.create(c)
	case *command.RunJob:
		return m.withJob(c.Id, func(j *modelJob) command.Result_Code {
			if !slices.Contains([]string{"QUEUED", "PENDING", "HELD"}, j.phase) {
				return illegalPhase
			}
			if j.phase == "PENDING" && m.closed {
				return command.Result_CLOSED
			}
			if j.phase != "QUEUED" {
				j.phase, j.failures, j.fruitless, j.wasQueued = "QUEUED", 0, 0, true
			}
			return ok
		})
	case *command.AbortJob:
		return m.withJob(c.Id, func(j *modelJob) command.Result_Code {
			if !j.final() && c.Epoch != 0 && (c.Epoch != j.epoch || j.open() == nil) {
				return staleEpoch
			}
			j.abort()
			return ok
		})
	case *command.MarkSeen:
		return m.withJob(c.Id, func(j *modelJob) command.Result_Code {
			if !j.final() {
				return illegalPhase
			}
			j.seen = true
			return ok
		})
	case *command.ShareJob:
		return m.withJob(c.Id, func(j *modelJob) command.Result_Code {
			names := []byte(j.readers + strings.Join(c.AddUsers, "") + strings.Join(c.AddGroups, ""))
			slices.Sort(names)
			removed := strings.Join(c.RemoveUsers, "") + strings.Join(c.RemoveGroups, "")
			j.readers = strings.Trim(string(slices.Compact(names)), removed) // there are two names
			return ok
		})
	case *command.AddLink:
		return m.withJob(c.Job, func(j *modelJob) command.Result_Code {
			j.link = cmp.Or(j.link, "valid")
			return ok
		})
	case *command.RevokeLink:
		return m.withJob(c.Job, func(j *modelJob) command.Result_Code {
			if j.link == "" {
				return notFound
			}
			j.link = "revoked"
			return ok
		})
	case *command.DeleteJobs:
		return m.forJobs(c.Ids, func(j *modelJob) {
			j.abort()
			j.deleted, j.readers, j.link = true, "", ""
		})
	case *command.ArchiveJobs:
		return m.forJobs(c.Ids, func(j *modelJob) {
			stays := !j.final() && j.phase != "PENDING" // because no user of the model chooses a date
			if !j.deleted && !stays && !m.isAwaited(j) {
				j.abort()
				j.phase = "ARCHIVED"
			}
		})
	case *command.Purge:
		return m.forJobs(c.Ids, func(j *modelJob) {
			for epoch, a := range j.attempts {
				mayStillCommit := !a.closed && !j.deleted && j.phase != "ARCHIVED"
				a.staged = a.staged && (mayStillCommit || epoch == j.result)
			}
		})
	case *command.GrantLeases:
		m.grant(c)
		return ok
	case *command.SetClosed:
		if c.Kind == command.SetAccess_SITE {
			m.drained = c.Closed
		} else {
			m.closed = c.Closed
		}
		return ok
	case *command.PutFirst:
		return m.withJob(c.Id, func(j *modelJob) command.Result_Code {
			if j.final() {
				return illegalPhase
			}
			j.first = c.First
			return ok
		})
	case *command.UpdateJob: // only of the priority
		return m.withJob(c.Id, func(j *modelJob) command.Result_Code {
			if j.final() {
				return illegalPhase
			}
			j.priority = *c.Priority
			return ok
		})
	case *command.ReportAttempt:
		return m.withAttempt(c.Job, c.Epoch, c.Site,
			func(j *modelJob, a *modelAttempt) command.Result_Code { return j.report(a, c.State) })
	case *command.StageManifest:
		return m.withAttempt(c.Job, c.Epoch, c.Site, func(j *modelJob, a *modelAttempt) command.Result_Code {
			if j.resume(a); a.closed || j.phase == "ARCHIVED" || j.deleted {
				return staleEpoch
			}
			a.staged = true
			return ok
		})
	case *command.ReturnLease:
		return m.withAttempt(c.Job, c.Epoch, c.Site,
			func(j *modelJob, a *modelAttempt) command.Result_Code { return j.returnLease(a, c.Hold) })
	case *command.Commit:
		return m.withAttempt(c.Job, c.Epoch, c.Site,
			func(j *modelJob, a *modelAttempt) command.Result_Code { return j.commit(a, c.Facts) })
	case *command.FailAttempt:
		return m.withAttempt(c.Job, c.Epoch, c.Site,
			func(j *modelJob, a *modelAttempt) command.Result_Code { return j.fail(a, c) })
	case *command.CloseAttempt:
		return m.withAttempt(c.Job, c.Epoch, c.Site, func(j *modelJob, a *modelAttempt) command.Result_Code {
			switch {
			case a.closed && !a.cancelling:
				return staleEpoch
			case !a.cancelling:
				return illegalPhase
			case a.closed:
				return ok
			case c.Incomplete != nil && !a.staged:
				return incomplete
			}
			a.closed, a.state = true, "cancelled"
			j.publishIncomplete(a, c.Incomplete != nil)
			return ok
		})
	}
	return m.applyChains(body)
}

func (m *model) create(c *command.CreateJob) command.Result_Code {
	if m.jobs[c.Id] != nil {
		return ok
	}
	j := &modelJob{phase: map[bool]string{false: "PENDING", true: "QUEUED"}[c.Run], attempts: map[uint64]*modelAttempt{},
		inputs: c.Inputs}
	for _, in := range c.Inputs {
		if from := m.jobs[in.FromJob]; in.Source == command.Input_JOB && !from.usable() {
			return notFound
		}
	}
	if (c.Run || c.ReuseOf != "") && m.closed {
		return command.Result_CLOSED
	}
	if c.ReuseOf != "" {
		old := m.jobs[c.ReuseOf]
		j.phase, j.result, j.request = "COMPLETED", 1, request(c.Inputs, nil)
		switch {
		case c.ReuseOf == c.Id:
			return command.Result_INVALID
		case old == nil || old.deleted || old.phase == "ARCHIVED":
			return notFound
		case old.phase != "COMPLETED":
			return illegalPhase
		case j.request == "" || j.request != old.request:
			return command.Result_REFUSED
		}
	}
	j.wasQueued = j.phase == "QUEUED"
	m.jobs[c.Id] = j
	return ok
}

func (j *modelJob) usable() bool {
	return j != nil && !j.deleted && j.phase != "ARCHIVED" && j.result > 0 && !j.partial
}

// request describes inputs by their content; it is empty if one is unknown.
func request(inputs []*command.Input, f *command.Facts) string {
	var all []string
	for _, in := range inputs {
		sum := in.Sha256
		if in.Url != "" && len(f.GetTransfers()) > 0 {
			sum = f.Transfers[0].Sha256
		}
		if sum == "" {
			return ""
		}
		all = append(all, in.Name+sum)
	}
	slices.Sort(all)
	return fmt.Sprint(all)
}

func (m *model) withJob(id string, fn func(*modelJob) command.Result_Code) command.Result_Code {
	if j := m.jobs[id]; j != nil && !j.deleted {
		return fn(j)
	}
	return notFound
}

func (m *model) withAttempt(id string, epoch uint64, site string,
	fn func(*modelJob, *modelAttempt) command.Result_Code) command.Result_Code {
	j := m.jobs[id]
	if j == nil {
		return notFound
	}
	if a := j.attempts[epoch]; a != nil && a.site == site {
		return fn(j, a)
	}
	return staleEpoch
}

// grant opens attempts of the jobs that can be leased, and remembers the others.
func (m *model) grant(c *command.GrantLeases) {
	m.unleased = nil
	for _, l := range c.Leases {
		if j := m.jobs[l.Job]; j == nil || !j.lease(l.Epoch, c.Site, m.drained || m.closed) {
			m.unleased = append(m.unleased, l.Job)
		}
	}
}

func (j *modelJob) lease(epoch uint64, site string, closed bool) bool {
	a := j.open()
	if a != nil && epoch == j.epoch && a.site == site && !j.final() {
		return true
	}
	if j.deleted || j.phase != "QUEUED" || j.waits() || a != nil || epoch <= j.epoch ||
		epoch > j.epoch+MaxSkippedEpochs || closed {
		return false
	}
	j.epoch = epoch
	j.attempts[epoch] = &modelAttempt{site: site, state: "leased"}
	return true
}

// resume continues a lost attempt if there is no newer one and the job has not ended.
func (j *modelJob) resume(a *modelAttempt) {
	if a.state != "lost" || !a.silent || a != j.attempts[j.epoch] || j.final() || j.deleted {
		return
	}
	a.closed, a.state, j.phase = false, "leased", "QUEUED"
	if a.ran {
		a.state, j.phase = "running", "EXECUTING"
	}
}

// publishIncomplete makes the outputs of an attempt that did not complete the results of its job.
func (j *modelJob) publishIncomplete(a *modelAttempt, some bool) {
	if some && j.final() && j.phase != "ARCHIVED" && !j.deleted && j.result == 0 {
		j.result, j.partial = j.epoch, true
	}
}

func (j *modelJob) returnLease(a *modelAttempt, hold bool) command.Result_Code {
	switch {
	case a.closed && a.state == "returned":
		return ok
	case a.closed:
		return staleEpoch
	case a.ran && !j.final():
		return j.fail(a, &command.FailAttempt{Class: "lost"})
	}
	a.closed, a.state = true, "returned"
	switch {
	case a.cancelling:
		a.state = "cancelled"
	case hold:
		j.phase = "HELD"
	}
	return ok
}

func (j *modelJob) report(a *modelAttempt, state string) command.Result_Code {
	j.resume(a)
	if a.closed {
		return staleEpoch
	}
	order := map[string]int{"leased": 0, "staging": 1, "submitted": 2, "running": 3, "suspended": 3, "uploading": 4}
	if order[state] > order[a.state] || order[state] == 3 && order[a.state] == 3 {
		a.state = state
	}
	a.ran = a.ran || order[a.state] >= 3
	if !a.cancelling && order[a.state] >= 3 {
		j.phase = "EXECUTING"
		if a.state == "suspended" {
			j.phase = "SUSPENDED"
		}
	}
	return ok
}

func (j *modelJob) commit(a *modelAttempt, f *command.Facts) command.Result_Code {
	j.resume(a)
	switch {
	case a.state == "committed":
		return ok
	case a.closed || a.cancelling:
		return staleEpoch
	case !a.staged:
		return incomplete
	}
	a.closed, a.state, j.phase = true, "committed", "COMPLETED"
	j.result, j.request = j.epoch, request(j.inputs, f)
	return ok
}

func (j *modelJob) fail(a *modelAttempt, c *command.FailAttempt) command.Result_Code {
	ended, class, partial := "failed", c.Class, c.Incomplete != nil
	if class == "lost" {
		ended = "lost"
	} else {
		j.resume(a)
	}
	if c.Stop != nil {
		ended = "stopped"
	}
	switch {
	case a.closed && (a.state == ended || a.cancelling):
		return ok
	case a.closed:
		return staleEpoch
	case (partial || c.Stop.GetCheckpoint() != nil) && !a.staged:
		return incomplete
	}
	a.closed, a.state, a.silent = true, ended, c.MayResume
	defer func() { j.publishIncomplete(a, partial) }()
	switch {
	case a.cancelling:
		a.state = "cancelled"
	case c.Stop != nil:
		j.stop(c.Stop.Checkpoint != nil)
	case class == "run-limit":
		j.phase = "ABORTED"
	case class == "preempted", c.RaisedMemory != nil:
		j.phase = "QUEUED"
	case class == "transfer" && j.failures < 1:
		j.failures++
		j.phase = "QUEUED"
	case class == "quota", class == "lost":
		j.phase = "HELD"
	default:
		j.phase = "ERROR"
	}
	return ok
}

func (j *modelJob) stop(saved bool) {
	if j.fruitless++; saved && !j.hasCheckpoint {
		j.hasCheckpoint, j.fruitless, j.failures = true, 0, 0
	}
	if j.phase = "QUEUED"; j.fruitless >= 3 {
		j.phase = "HELD"
	}
}

// agrees reports whether a result is that of the model. After the purge of a deleted job, a repeated command may look
// like a late one.
func agrees(got *command.Result, want command.Result_Code, j *modelJob) bool {
	if j != nil && j.deleted && got.Code != want {
		return want == ok && (got.Code == staleEpoch || got.Code == command.Result_EXISTS) || want == illegalPhase &&
			got.Code == staleEpoch
	}
	return got.Code == want
}

// TestModel applies random commands and compares the results with the model. Then it applies the same entries to other
// stores, in other batches, with restarts, replays and a snapshot, and compares the stores.
func TestModel(t *testing.T) {
	setChecks(t, 5) // each opens five stores
	rapid.Check(t, func(rt *rapid.T) {
		w := newTestStore(t).setUp()
		furnished := int(w.index)
		defer w.s.Close()
		m := &model{jobs: map[string]*modelJob{}}
		nodes, portals := newNodesModel(), newPortalsModel()
		operations, entries := newOperationsModel(rt, w, portals)
		data, furnishing := newDataModel(rt, w, portals)
		entries = append(entries, furnishing)
		if m.chains = rapid.Bool().Draw(rt, "chains"); m.chains {
			nodes.level = command.LevelSecondRelease
			entries = append(entries, applyAsModel(rt, w, &command.FeatureLevel{Level: nodes.level}, ok))
		}
		n := rapid.IntRange(60, 250).Draw(rt, "commands")
		upgradeAt := n - rapid.IntRange(0, n).Draw(rt, "commands after the upgrade")
		for i := range n {
			if i == upgradeAt {
				nodes.level, m.longJobs = command.KnownLevel, true
				entries = append(entries, applyAsModel(rt, w, &command.FeatureLevel{Level: nodes.level}, ok))
			}
			if rapid.Bool().Draw(rt, "about nodes") {
				entries = append(entries, nodes.step(rt, w))
			}
			if rapid.IntRange(0, 2).Draw(rt, "about portals") == 0 {
				entries = append(entries, portals.step(rt, w))
			}
			if rapid.IntRange(0, 2).Draw(rt, "about operations") == 0 {
				entries = append(entries, operations.step(rt, w))
			}
			if rapid.Bool().Draw(rt, "about data") {
				entries = append(entries, data.step(rt, w))
			}
			body := drawCommand(rt, m)
			before := hashRecords(rt, w.s)
			e := w.entry(command.New("", body))
			results, err := w.s.ApplyBatch([]Entry{e})
			if err != nil {
				rt.Fatal(err)
			}
			entries = append(entries, e)
			got := results[0].(*command.Result)
			id := fmt.Sprint(body.ProtoReflect().Get(body.ProtoReflect().Descriptor().Fields().Get(0)))
			want := m.step(body)
			if !agrees(got, want, m.jobs[id]) {
				rt.Fatalf("%T %v: got %v, want %v; %+v", body, body, got, want, m.jobs[id])
			}
			if isGrant := body.ProtoReflect().Descriptor().Name() == "GrantLeases"; isGrant &&
				!slices.Equal(got.RefusedJobs, m.unleased) {
				rt.Fatalf("%v: refused %v, want %v", body, got.RefusedJobs, m.unleased)
			}
			if got.Code != ok && hashRecords(rt, w.s) != before {
				rt.Fatalf("%T %v was refused (%v) but changed the state", body, body, got)
			}
			compare(rt, w, m)
			operations.noteDeleted(m, w.s.Level())
		}
		entries = append(entries, purgeAllQueued(rt, w)...)
		checkEvents(rt, w.events)
		checkStore(rt, w.s)
		checkProvenanceIndexes(rt, w.s)
		replay(t, rt, w, furnished, entries)
		operations.checkSums(rt, w, m)
	})
}

func (m *model) forJobs(ids []string, change func(*modelJob)) command.Result_Code {
	if slices.ContainsFunc(ids, func(id string) bool { return m.jobs[id] == nil }) {
		return command.Result_NOT_FOUND
	}
	for _, id := range ids {
		change(m.jobs[id])
	}
	return command.Result_OK
}

// purgeAllQueued runs all waiting purges and returns their entries.
func purgeAllQueued(t *rapid.T, w *testStore) []Entry {
	var entries []Entry
	for range 100 {
		var queue []string
		w.view(func(v *View) (err error) { queue, err = v.PurgeQueue(command.MaxJobs); return err })
		if len(queue) == 0 {
			return entries
		}
		e := w.entry(command.New("", &command.Purge{Ids: queue, Limit: 64}))
		if _, err := w.s.ApplyBatch([]Entry{e}); err != nil {
			t.Fatal(err)
		}
		entries = append(entries, e)
	}
	t.Fatal("the purge does not end")
	return nil
}

// hashRecords returns a hash of all records except the meta record.
func hashRecords(t *rapid.T, s *Store) string {
	h := sha256.New()
	err := s.View(func(v *View) error {
		return v.forEach(nil, nil, func(item *badger.Item) (bool, error) {
			if item.Key()[0] == tagMeta {
				return true, nil
			}
			return true, item.Value(func(value []byte) error { fmt.Fprintf(h, "%q %q\n", item.Key(), value); return nil })
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return string(h.Sum(nil))
}

// setChecks sets how often a property is checked, unless the command line sets it.
func setChecks(t *testing.T, n int) {
	const name = "rapid.checks"
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	if given {
		return
	}
	old := flag.Lookup(name).Value.String()
	if err := flag.Set(name, fmt.Sprint(n)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = flag.Set(name, old) })
}

func compare(t *rapid.T, w *testStore, m *model) {
	for _, id := range slices.Sorted(maps.Keys(m.jobs)) {
		want, got := m.jobs[id], w.head(id)
		if got.Phase != want.phase || got.Epoch != want.epoch || got.Deleted != want.deleted ||
			got.AttemptOpen != (want.open() != nil) {
			t.Fatalf("head %v\nmodel %+v", got, want)
		}
		if want.version = got.Version; got.Waiting != want.waits() {
			t.Fatalf("waiting of head %v\nmodel %+v", got, want)
		}
		if readers, link := describeSharing(got.Sharing); readers != want.readers || link != want.link {
			t.Fatalf("readers %q and link %q of head %v\nmodel %+v", readers, link, got, want)
		}
		if !want.deleted && got.Seen != want.seen {
			t.Fatalf("seen of head %v\nmodel %+v", got, want)
		}
		if !want.deleted && (got.ResultsEpoch != want.result || got.Incomplete != want.partial) {
			t.Fatalf("results of head %v\nmodel %+v", got, want)
		}
		if !want.deleted {
			comparePlace(t, got, want)
		}
		if isFinal(got) != (got.EndedUs != 0) {
			t.Fatalf("end time of %v", got)
		}
	}
}

// comparePlace checks the place of a job in the queue, which never changes.
func comparePlace(t *rapid.T, got *Job, want *modelJob) {
	want.placeUs = cmp.Or(want.placeUs, got.PlaceUs)
	if got.Priority != want.priority || got.First != want.first || got.PlaceUs != want.placeUs ||
		(got.PlaceUs > 0) != want.wasQueued || got.PlaceUs > got.QueuedUs {
		t.Fatalf("place of head %v\nmodel %+v", got, want)
	}
}

func describeSharing(s *Sharing) (readers, link string) {
	readers = strings.Join(append(slices.Clone(s.GetGroups()), s.GetUsers()...), "")
	for _, l := range s.GetLinks() {
		link = "valid"
		if l.RevokedUs > 0 {
			link = "revoked"
		}
	}
	return readers, link
}

// checkEvents checks that versions grow by one, and that each change of the phase is allowed.
func checkEvents(t *rapid.T, events []Event) {
	last := map[string]Event{}
	for _, e := range events {
		if e.Kind != JobEvent {
			continue
		}
		old, seen := last[e.Job]
		if seen && (e.Version != old.Version+1 || e.Phase != old.Phase &&
			!uws.Phase(old.Phase).CanBecome(uws.Phase(e.Phase))) {
			t.Fatalf("from %+v to %+v", old, e)
		}
		last[e.Job] = e
	}
}

// replay applies the entries to a second store in random batches, with a restart and a replay, and then to a third one
// that begins with a snapshot.
func replay(t *testing.T, rt *rapid.T, w *testStore, furnished int, entries []Entry) {
	want := w.s.mustHash(t)
	second := newTestStore(t).setUp()
	defer func() { second.s.Close() }()
	third := newTestStore(t)
	defer third.s.Close()
	cut := rapid.IntRange(0, len(entries)).Draw(rt, "cut")
	for from := 0; from < cut; {
		to := rapid.IntRange(from+1, cut).Draw(rt, "batch")
		if _, err := second.s.ApplyBatch(entries[from:to]); err != nil {
			rt.Fatal(err)
		}
		from = to
	}
	if err := third.s.Restore(bytes.NewReader(snapshotBytes(t, second.s))); err != nil {
		rt.Fatal(err)
	}
	if second.s.mustHash(t) != third.s.mustHash(t) {
		rt.Fatal("the restored state differs")
	}
	second.reopen()
	for _, s := range []*Store{second.s, third.s} {
		results, err := s.ApplyBatch(entries[max(0, cut-3):])
		if err != nil {
			rt.Fatal(err)
		}
		if cut > 0 && results[0] != nil {
			rt.Fatalf("an entry was applied twice: %v", results[0])
		}
		if s.mustHash(t) != want {
			rt.Fatalf("the states differ after %d entries, cut at %d", furnished+len(entries), cut)
		}
		checkStore(rt, s)
	}
}
