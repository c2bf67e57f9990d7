package state

import (
	"crypto/sha256"
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// operationsModel is the part of the model for what operators plan. It has the site lyon, the code checked and the
// operator carol for itself, and puts the owner of the jobs into the group team.
type operationsModel struct {
	removed      map[command.Remove_Kind]bool
	budget       bool
	downtimes    map[int64]int64 // ends by start
	announcement string
	alerts       string
	backupUs     int64
	running      string // the test job
	failing      bool
	steps        int

	deleted        map[string]bool
	jobs, attempts int64 // that have run, of the jobs that were deleted at the level
}

const dayUs = 24 * 3600e6

// newOperationsModel returns the model, and the entries that have prepared the store for it.
func newOperationsModel(t *rapid.T, w *testStore, portals *portalsModel) (m *operationsModel, entries []Entry) {
	for _, body := range furnishOperations() {
		entries = append(entries, applyAsModel(t, w, body, ok))
	}
	portals.users["alice"], portals.users["carol"], portals.users["root"] = "", "", ""
	portals.groups["team"] = modelGroup{}
	return &operationsModel{removed: map[command.Remove_Kind]bool{}, downtimes: map[int64]int64{},
		deleted: map[string]bool{}}, entries
}

func furnishOperations() []proto.Message {
	token := sha256.Sum256([]byte("lyon"))
	return []proto.Message{
		&command.AddSite{Name: "lyon", TokenSha256: token[:], LifeSeconds: 3600},
		&command.EnrolSite{TokenSha256: token[:], PublicKey: token[:]},
		&command.PublishDefinition{Name: "checked", Version: "1.0", Digest: digest, Title: "Checked",
			Defaults: []*command.Parameter{{Name: "n", Values: []string{"7"}}},
			Files:    []*command.BundleFile{{Path: "definition.toml", Sha256: sha("checked"), Size: 10}}},
		&command.SaveGroup{Name: "team", Create: true},
		&command.SaveUser{Name: "alice", Create: true, Groups: names("team")},
		&command.SaveUser{Name: "root", Create: true, Roles: names(RoleOperator)},
		&command.SaveUser{Name: "carol", Create: true, Roles: names(RoleOperator)},
	}
}

// commands returns each command of the level, in one of twelve variants.
func (m *operationsModel) commands(variant int, nowUs int64) []proto.Message {
	m.steps++
	odd, startUs := variant%2 == 1, int64(1+variant%3)*dayUs
	token, test := addToken(10_000+m.steps, "carol"), createJob(modelJobs+m.steps)
	token.Scope, test.Owner, test.Definition = ScopeBackup, siteapi.TestOwner, "checked"
	return []proto.Message{
		&command.CountStoredUse{},
		&command.StartTests{Site: "lyon", Jobs: []*command.CreateJob{test}},
		&command.EndTests{Site: "lyon", Definition: "checked", FirstJob: m.running, Forget: variant == 11,
			Outcome: []string{definition.Failed, definition.Passed, ""}[variant%3]},
		&command.RequestTests{Site: "lyon"},
		&command.SetBudget{Group: "team", Before: 1, Remove: odd},
		&command.PlanDowntime{Site: "lyon",
			Downtime: &command.Downtime{StartUs: startUs, EndUs: startUs + int64(1+variant%2)*dayUs, Reason: "disks"}},
		&command.CancelDowntime{Site: "lyon", StartUs: startUs},
		&command.Announcement{Text: []string{"welcome", ""}[variant%2]},
		&command.SetAlerts{User: "root", Alerts: []string{NotifyMail, ""}[variant%2]},
		&command.RecordBackup{CompletedUs: nowUs - int64(variant)*10e6},
		&command.GrantLeases{Site: "lyon", Energy: &command.Energy{WattsPerCore: float64(variant), Pue: 1}},
		token,
		&command.Remove{Kind: command.Remove_Kind(1 + variant%3), Name: []string{"carol", "lyon", "checked"}[variant%3]},
	}
}

func (m *operationsModel) apply(body proto.Message) command.Result_Code {
	switch body.(type) {
	case *command.StartTests, *command.RequestTests, *command.GrantLeases, *command.PlanDowntime:
		if m.removed[command.Remove_SITE] {
			return command.Result_REFUSED
		}
	}
	switch c := body.(type) {
	case *command.StartTests:
		if m.removed[command.Remove_DEFINITION] {
			return command.Result_CLOSED
		}
		m.running = c.Jobs[0].Id
	case *command.EndTests:
		if c.Forget || m.running != "" && c.Outcome != "" {
			m.failing = !c.Forget && c.Outcome == definition.Failed
		}
		m.running = ""
	case *command.SetBudget:
		if c.Remove && !m.budget {
			return notFound
		}
		m.budget = !c.Remove
	case *command.PlanDowntime:
		for start, end := range m.downtimes {
			if d := c.Downtime; start != d.StartUs && start < d.EndUs && d.StartUs < end {
				return command.Result_INVALID
			}
		}
		m.downtimes[c.Downtime.StartUs] = c.Downtime.EndUs
	case *command.CancelDowntime:
		delete(m.downtimes, c.StartUs)
	case *command.Announcement:
		m.announcement = c.Text
	case *command.SetAlerts:
		m.alerts = c.Alerts
	case *command.RecordBackup:
		m.backupUs = max(m.backupUs, c.CompletedUs)
	case *command.AddToken:
		if m.removed[command.Remove_USER] {
			return command.Result_REFUSED
		}
	case *command.Remove:
		m.removed[c.Kind] = true
	}
	return ok
}

// applyAsModel applies a command that must have a result, and returns its entry.
func applyAsModel(t *rapid.T, w *testStore, body proto.Message, want command.Result_Code) Entry {
	e := w.entry(command.New("", body))
	results, err := w.s.ApplyBatch([]Entry{e})
	if err != nil {
		t.Fatal(err)
	}
	if got := results[0].(*command.Result); got.Code != want {
		t.Fatalf("%T %v: got %v, want %v", body, body, got, want)
	}
	return e
}

// step applies a random command to the store and to the model, compares them, and returns its entry.
func (m *operationsModel) step(t *rapid.T, w *testStore) Entry {
	body := rapid.SampledFrom(m.commands(rapid.IntRange(0, 11).Draw(t, "variant"), w.time)).Draw(t, "command")
	want := command.Result_REFUSED
	if w.s.Level() >= command.LevelSecondRelease {
		want = m.apply(body)
	}
	e := applyAsModel(t, w, body, want)

	var got string
	w.view(func(v *View) error { // a record that is missing or cannot be read differs from the model
		site, _ := v.Site("lyon")
		announcement, _ := v.Announcement()
		backup, _ := v.LastBackup()
		tests, err := v.SiteTests("lyon")
		downtimes, running := map[int64]int64{}, ""
		for _, d := range site.GetDowntimes() {
			downtimes[d.StartUs] = d.EndUs
		}
		if len(tests) > 0 && tests[0].Running != nil {
			running = tests[0].Running.Jobs[0]
		}
		accounts := w.s.Accounts()
		got = fmt.Sprintln(site.GetRemovedUs() > 0, accounts.User("carol").GetRemovedUs() > 0,
			accounts.HasSpentBudget("", 0), downtimes, announcement.GetText(), accounts.User("root").GetAlerts(),
			backup.GetTimeUs(), running, len(site.GetFailedTests()) > 0)
		return err
	})
	if want := fmt.Sprintln(m.removed[command.Remove_SITE], m.removed[command.Remove_USER], m.budget, m.downtimes,
		m.announcement, m.alerts, m.backupUs, m.running, m.failing); got != want {
		t.Fatalf("after %T %v: got %swant %s", body, body, got, want)
	}
	return e
}

// noteDeleted follows each command about jobs. A job stays in the sums as it was at its deletion.
func (m *operationsModel) noteDeleted(jobs *model, level uint32) {
	for id, j := range jobs.jobs {
		if !j.deleted || m.deleted[id] {
			continue
		}
		m.deleted[id] = true
		var ran int64
		for _, a := range j.attempts {
			if level >= command.LevelSecondRelease && (a.ran || a.state == "committed") {
				ran++
			}
		}
		m.jobs, m.attempts = m.jobs+min(ran, 1), m.attempts+ran
	}
}

// checkSums ends the upgrade, deletes all jobs, and checks that each table has counted each job and attempt once.
func (m *operationsModel) checkSums(t *rapid.T, w *testStore, jobs *model) {
	applyAsModel(t, w, &command.FeatureLevel{Level: command.LevelSecondRelease}, ok)
	for !w.ok(&command.CountStoredUse{}).Done {
	}
	all := &command.DeleteJobs{Ids: slices.Sorted(maps.Keys(jobs.jobs))}
	applyAsModel(t, w, all, jobs.step(all))
	m.noteDeleted(jobs, w.s.Level())
	for _, table := range sumTables {
		var total Sum
		q := SumQuery{By: table.by, Before: EndOfTime}
		q.Only[table.by[0]] = Names{"alice", "team", "probe", "obs"}[table.by[0]]
		w.view(func(v *View) error {
			return v.Sums(q, func(_ Names, months iter.Seq2[Month, *Sum]) {
				for _, use := range months {
					total.Add(use)
				}
			})
		})
		if total[SumJobs] != m.jobs || total[SumAttempts] != m.attempts {
			t.Fatalf("table %c has %v, want %d jobs and %d attempts", table.id, total, m.jobs, m.attempts)
		}
	}
}

func TestOperationsNeedTheirLevel(t *testing.T) {
	w := newTestStore(t).setUp()
	for _, body := range furnishOperations() {
		w.ok(body)
	}
	w.ok(&command.FeatureLevel{Level: command.LevelFirstRelease})
	commands := new(operationsModel).commands(0, w.time)
	for _, body := range commands {
		w.expect(command.Result_REFUSED, body)
	}
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	for _, body := range commands {
		w.ok(body)
	}
}
