package housekeeping

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

var currentAgent = siteapi.Capabilities{Features: siteapi.FeatureLevels(definition.KnownLevel)}

// oldCluster is a state of the first level with a draft and two sites. It applies commands at once.
type oldCluster struct {
	*state.Store
	*Housekeeper
	t     *testing.T
	now   time.Time
	index uint64
}

func newOldCluster(t *testing.T) *oldCluster {
	quiet := slog.New(slog.DiscardHandler)
	store, err := state.Open(state.Config{Dir: t.TempDir(), Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	c := &oldCluster{Store: store, t: t, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	c.Housekeeper = New(Config{
		Log: c, State: store, Presence: sites.NewPresence(time.Hour, watch.New(), func() string { return "https://consort.example" }), Logger: quiet,
		WallClock: func() time.Time { return c.now }, ReportTime: time.Hour,
	})
	c.cfg.Presence.BeginTerm()
	c.do(&command.PublishDefinition{Name: "mine", Version: "1", Digest: "d", Draft: true})
	for _, name := range []string{"paris", "rome"} {
		secret := sha256.Sum256([]byte(name))
		c.do(&command.AddSite{Name: name, TokenSha256: secret[:], LifeSeconds: 60})
		c.do(&command.EnrolSite{TokenSha256: secret[:], PublicKey: secret[:]})
	}
	return c
}

func (c *oldCluster) Propose(_ context.Context, cmd *command.Command) (*command.Result, error) {
	c.index++
	cmd.TimeUs = c.now.UnixMicro()
	data, err := command.Encode(cmd)
	if err != nil {
		return nil, err
	}
	results, err := c.ApplyBatch([]state.Entry{{Index: c.index, Term: 1, Data: data}})
	if err != nil {
		return nil, err
	}
	return results[0].(*command.Result), nil
}

func (c *oldCluster) WaitRead(context.Context) error { return nil }

func (c *oldCluster) do(body proto.Message) {
	c.t.Helper()
	if _, err := command.Do(c.t.Context(), c, command.New("", body)); err != nil {
		c.t.Fatalf("%T: %v", body, err)
	}
}

// migrateAfterPoll lets a site report a rule, and returns the step of the migration after a round.
func (c *oldCluster) migrateAfterPoll(site string, rule siteapi.AcceptRule) (step state.Migration_Step) {
	c.t.Helper()
	err := c.cfg.Presence.StorePoll(site, siteapi.PollRequest{Accepts: []siteapi.AcceptRule{rule}, Capabilities: currentAgent}, time.Now())
	if err == nil {
		err = c.migrate(c.t.Context(), c.now, new(earliest))
	}
	if err == nil {
		err = c.View(func(v *state.View) (err error) { step, err = v.MigrationStep(); return err })
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return step
}

func TestSitesKeepWhatTheirPoliciesAllow(t *testing.T) {
	c := newOldCluster(t)
	c.dates.beginTerm()
	c.do(&command.FeatureLevel{Level: command.LevelSecondRelease})
	if step := c.migrateAfterPoll("paris", siteapi.AcceptRule{Definition: "mine"}); step != state.Migration_CONVERTED {
		t.Errorf("while a site is missing: step %v, want CONVERTED", step)
	}
	step := c.migrateAfterPoll("rome", siteapi.AcceptRule{Definition: "mine", Drafts: true})
	if got := c.Accounts().GrantedSites("mine"); step != state.Migration_FINISHED || !slices.Equal(got, []string{"rome"}) {
		t.Errorf("step %v, access for %q; want FINISHED and only rome, which allows drafts", step, got)
	}
}

func TestLateSiteKeepsWhatItsPolicyAllows(t *testing.T) {
	c := newOldCluster(t)
	c.dates.beginTerm()
	c.cfg.ReportTime = 0
	c.do(&command.FeatureLevel{Level: command.LevelSecondRelease})
	if err := c.cfg.Presence.StorePoll("rome", siteapi.PollRequest{Problem: "a typo", Capabilities: currentAgent}, time.Now()); err != nil {
		t.Fatal(err)
	}
	if step := c.migrateAfterPoll("paris", siteapi.AcceptRule{Definition: "other"}); step != state.Migration_FINISHED {
		t.Fatalf("step %v, want FINISHED without the policy of rome", step)
	}

	drafts := siteapi.AcceptRule{Definition: "mine", Drafts: true}
	c.migrateAfterPoll("paris", drafts)
	c.migrateAfterPoll("rome", drafts)
	if got := c.Accounts().GrantedSites("mine"); !slices.Equal(got, []string{"rome"}) {
		t.Errorf("access for %q, want only rome: paris has changed its policy after the upgrade", got)
	}
	c.do(&command.GrantSites{Name: "mine", Remove: []string{"rome"}})
	if c.migrateAfterPoll("rome", drafts); len(c.Accounts().GrantedSites("mine")) > 0 {
		t.Error("rome got its access again, want it only once")
	}
}

func TestOldDraftExpiresAfterTheUpgrade(t *testing.T) {
	c := newOldCluster(t)
	const upgrade, hours = 40 * 24, 12
	for hour := hours; ; hour += hours {
		c.now = c.now.Add(hours * time.Hour)
		c.do(&command.ExpireRequests{})
		if hour == upgrade {
			c.do(&command.FeatureLevel{Level: command.LevelSecondRelease})
			c.migrateAfterPoll("paris", siteapi.AcceptRule{})
		}
		if err := c.expireDrafts(t.Context(), c.now); err != nil {
			t.Fatal(err)
		}
		err := c.View(func(v *state.View) error { _, err := v.Definition("mine", "draft"); return err })
		age := time.Duration(hour-upgrade) * time.Hour
		if (err != nil) != (age > state.DraftLife) && age != state.DraftLife {
			t.Fatalf("%v after the upgrade: %v; want that the draft is deleted after %v", age, err, state.DraftLife)
		}
		if err != nil {
			return
		}
	}
}
