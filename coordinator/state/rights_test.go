package state

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/definition"
)

// upgrade raises the level and runs the migration. It returns the number of its commands.
func (w *testStore) upgrade() (commands int) {
	w.t.Helper()
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	for !w.ok(&command.Migrate{Finish: true}).Done {
		commands++
	}
	return commands
}

func (w *testStore) wantBytes(owner string, want int64, when string) {
	w.t.Helper()
	w.view(func(v *View) error {
		u, err := v.Usage(owner)
		if u.Bytes != want {
			w.t.Errorf("%s: %s uses %d bytes, want %d", when, owner, u.Bytes, want)
		}
		return err
	})
}

func jobWithInputs(n int, names ...string) *command.CreateJob {
	c := createJob(n)
	for _, name := range names {
		c.Inputs = append(c.Inputs, &command.Input{Name: name, Sha256: sha(name), Size: 10, Upload: name})
	}
	return c
}

func draftWith(files ...string) *command.PublishDefinition {
	c := &command.PublishDefinition{Name: "mine", Version: "1", Digest: sha(fmt.Sprint(files)), Draft: true}
	for _, name := range files {
		c.Files = append(c.Files, &command.BundleFile{Path: name, Sha256: sha(name), Size: 10})
	}
	return c
}

func TestInputCountsOnce(t *testing.T) {
	w := newTestStore(t).setUp()
	w.upgrade()
	w.ok(&command.SaveUser{Name: "alice", Create: true, MaxBytes: proto.Int64(25)})
	for n := 1; n <= 12; n++ {
		w.ok(jobWithInputs(n, "a"))
	}
	w.wantBytes("alice", 10, "twelve jobs with one input")

	draft := jobWithInputs(13, "a", "b")
	draft.Run = false
	w.ok(draft)
	w.expect(command.Result_OVER_LIMIT, jobWithInputs(14, "c"))
	w.expect(command.Result_OVER_LIMIT, &command.UpdateJob{Id: jobID(13), SetInputs: jobWithInputs(0, "c").Inputs})
	w.ok(&command.UpdateJob{Id: jobID(13), Unset: []string{"b"}, SetInputs: jobWithInputs(0, "c").Inputs})
	w.wantBytes("alice", 20, "after an input was replaced")

	for n := 1; n <= 12; n++ {
		w.ok(&command.DeleteJobs{Ids: []string{jobID(n)}})
	}
	w.wantBytes("alice", 20, "while one job has the inputs")
	w.archive(13)
	w.wantBytes("alice", 0, "without jobs")
}

func TestMigrationToRights(t *testing.T) {
	w := newTestStore(t).setUp()
	w.enrol("other")
	w.ok(&command.SaveUser{Name: "root", Create: true, Roles: names(RoleOperator)})
	w.ok(&command.SaveUser{Name: "alice", Create: true})
	used, unused := draftWith("x"), draftWith("y")
	w.by("alice", used)
	w.by("alice", unused)
	job := createJob(1)
	job.Definition, job.Version, job.Digest = "mine", "1-draft1", used.Digest
	w.ok(job)
	w.lease(1)
	const jobs = 30
	for n := 2; n < 2+jobs; n++ { // more keys than one command can write
		inputs := []string{"common"}
		for i := range MaxInputs - 1 {
			inputs = append(inputs, fmt.Sprint("in", n, "-", i))
		}
		w.ok(jobWithInputs(n, inputs...))
	}
	w.by("root", &command.SetDefinitionStatus{Name: "probe", Version: "1.0", Status: 2, Reason: "malware"})
	w.by("root", &command.SetClosed{Name: "probe", Closed: true})
	w.by("alice", &command.SetClosed{Name: "mine", Closed: true})
	w.wantBytes("alice", jobs*MaxInputs*10, "before the upgrade")

	w.time += 2 * DraftLife.Microseconds()
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	w.expect(command.Result_REFUSED, &command.DeleteDraft{Name: "mine", Version: "1-draft1"})
	w.ok(&command.Migrate{})
	w.ok(&command.DeleteJobs{Ids: []string{jobID(2), jobID(1 + jobs)}}) // one is converted, and one is not
	if commands := w.upgrade(); commands < 4 {
		t.Errorf("the migration had %d more commands, want several", commands)
	}
	w.wantBytes("alice", 10+(jobs-2)*(MaxInputs-1)*10, "after the upgrade")

	if got := w.s.Accounts().GrantedSites("mine"); !slices.Equal(got, []string{"obs"}) {
		t.Errorf("sites with access: %q, want obs, which runs the draft", got)
	}
	w.expect(command.Result_STOPPED, &command.SetDefinitionStatus{Name: "probe", Version: "1.0"})
	w.expect(command.Result_STOPPED, &command.SetClosed{Name: "probe"})
	w.expect(command.Result_STOPPED, &command.PublishDefinition{Name: "probe", Version: "2", Digest: "other"})
	w.ok(&command.SetClosed{Name: "mine"})
	w.expect(command.Result_REFUSED, &command.DeleteDraft{Name: "mine", Version: "1-draft1"})

	expire := &command.DeleteDraft{Name: "mine", Version: "1-draft2", DueUs: w.time}
	w.ok(expire)
	w.time += (DraftLife + time.Hour).Microseconds()
	expire.DueUs = w.time
	w.ok(expire) // so the first one has not deleted it
	w.expect(command.Result_NOT_FOUND, expire)
}

func TestDraftsCountAndAreDeleted(t *testing.T) {
	w := newTestStore(t).setUp()
	w.upgrade()
	w.ok(&command.SaveUser{Name: "alice", Create: true, MaxBytes: proto.Int64(35)})
	w.by("alice", draftWith("data", "one"))
	w.by("alice", draftWith("data", "two"))
	w.wantBytes("alice", 30, "two drafts with a common file")
	if r := w.command(command.New("alice", draftWith("data", "three"))); r.Code != command.Result_OVER_LIMIT {
		t.Errorf("a third draft: %v, want OVER_LIMIT", r)
	}
	w.ok(&command.DeleteDraft{Name: "mine", Version: "1-draft2"})
	w.wantBytes("alice", 20, "one draft")
	w.ok(&command.DeleteDraft{Name: "mine", Version: "1-draft1"})
	w.wantBytes("alice", 0, "no draft")
	w.view(func(v *View) error {
		unused, err := v.Unreferenced(maxTimeUs, 10)
		if len(unused) != 3 {
			t.Errorf("%d files are without a reference, want 3", len(unused))
		}
		return err
	})

	w.ok(&command.SaveUser{Name: "bob", Create: true})
	claim := draftWith("x")
	claim.Claim = true
	if r := w.command(command.New("bob", claim)); r.Code != command.Result_EXISTS {
		t.Errorf("another author claims the name: %v, want EXISTS", r)
	}
	var most []string
	for i := range definition.MaxFiles + 1 {
		most = append(most, fmt.Sprint(i))
	}
	w.by("bob", draftWith(most...))
	w.ok(&command.DeleteDraft{Name: "mine", Version: "1-draft3"}) // no number is used again
}
