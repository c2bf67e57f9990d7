package state

import (
	"bytes"
	"testing"

	"consort/coordinator/command"
)

func TestNotices(t *testing.T) {
	fail := func(w *testStore, class string, mayResume bool) {
		w.ok(&command.FailAttempt{Job: jobID(1), Epoch: w.head(jobID(1)).Epoch, Site: "obs", Class: class,
			MayResume: mayResume})
	}
	abortAs := func(w *testStore, principal string) {
		w.command(command.New(principal, &command.AbortJob{Id: jobID(1)}))
	}
	sent := func(w *testStore) {
		var notices []*command.Notice
		w.view(func(v *View) (err error) {
			notices, err = v.Notices(NotifyMail, "alice", 10)
			return err
		})
		w.ok(&command.MarkNotified{Notify: NotifyMail, Owner: "alice", Notices: notices})
	}
	ask := func(w *testStore, how string) {
		w.ok(&command.UpdateJob{Id: jobID(1), Notify: &how})
	}

	for _, test := range []struct {
		name string
		do   func(w *testStore)
		want int
	}{
		{"runs", func(w *testStore) {}, 0},
		{"failed", func(w *testStore) { fail(w, "user", false) }, 1},
		{"held", func(w *testStore) { fail(w, "quota", false) }, 1},
		{"aborted by the owner", func(w *testStore) { abortAs(w, "alice") }, 0},
		{"aborted by an operator", func(w *testStore) { abortAs(w, "operator") }, 1},
		{"held, then aborted by the owner", func(w *testStore) { fail(w, "quota", false); abortAs(w, "alice") }, 0},
		{"sent", func(w *testStore) { fail(w, "user", false); sent(w); sent(w) }, 0},
		{"held and run again before it is sent", func(w *testStore) {
			fail(w, "quota", false)
			w.ok(&command.RunJob{Id: jobID(1)})
		}, 0},
		{"held, run again, failed", func(w *testStore) {
			fail(w, "quota", false)
			w.ok(&command.RunJob{Id: jobID(1)})
			w.lease(1)
			fail(w, "user", false)
		}, 1},
		{"held, sent, run again, failed", func(w *testStore) {
			fail(w, "quota", false)
			sent(w)
			w.ok(&command.RunJob{Id: jobID(1)})
			w.lease(1)
			fail(w, "user", false)
		}, 0},
		{"held, sent, asked again, aborted", func(w *testStore) {
			fail(w, "quota", false)
			sent(w)
			ask(w, NotifyMail)
			abortAs(w, "operator")
		}, 1},
		{"not wanted any more", func(w *testStore) { ask(w, ""); fail(w, "user", false) }, 0},
		{"deleted", func(w *testStore) { fail(w, "user", false); w.ok(&command.DeleteJobs{Ids: []string{jobID(1)}}) }, 0},
		{"archived", func(w *testStore) { fail(w, "user", false); w.archive(1) }, 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newTestStore(t).setUp()
			c := createJob(1)
			c.Run, c.Notify = true, NotifyMail
			w.ok(c)
			w.lease(1)
			test.do(w)
			w.view(func(v *View) error {
				notices, err := v.Notices(NotifyMail, "alice", 10)
				if len(notices) != test.want {
					t.Errorf("%d notices, want %d", len(notices), test.want)
				}
				return err
			})
		})
	}
}

func TestWaitingNotices(t *testing.T) {
	w := newTestStore(t).setUp()
	for n, owner := range []string{"alice", "bob", "alice", "al", "alice"} {
		c := createJob(n + 1)
		c.Owner, c.Notify, c.Run = owner, NotifyMail, true
		w.ok(c)
		if n < 4 {
			w.ok(&command.AbortJob{Id: c.Id})
		}
	}
	us := func(n int) int64 { return w.head(jobID(n)).NoticeUs }
	want := []WaitingNotices{
		{Owner: "al", FirstUs: us(4), LastUs: us(4)},
		{Owner: "alice", FirstUs: us(1), LastUs: us(3), ActiveJobs: 1},
		{Owner: "bob", FirstUs: us(2), LastUs: us(2)},
	}
	w.view(func(v *View) error {
		got, err := v.WaitingNotices(NotifyMail)
		diff(t, want, got)
		if none, err := v.WaitingNotices(NotifyWebhook); len(none) > 0 || err != nil {
			t.Errorf("webhooks: %v, %v", none, err)
		}
		return err
	})
}

func TestRefusedNotices(t *testing.T) {
	w := newTestStore(t).setUp()
	c := createJob(1)
	c.Notify = "pigeon"
	w.expect(command.Result_INVALID, c)
	c.Notify, c.Owner = NotifyMail, ""
	w.expect(command.Result_INVALID, c)

	w.completed(2)
	mail := NotifyMail
	w.expect(command.Result_ILLEGAL_PHASE, &command.UpdateJob{Id: jobID(2), Notify: &mail})
	w.expect(command.Result_INVALID, &command.MarkNotified{Notices: make([]*command.Notice, MaxNotices+1)})
	w.expect(command.Result_INVALID, &command.MarkNotified{Notices: []*command.Notice{{Job: "x"}}})
}

func TestSetWebhook(t *testing.T) {
	w := newTestStore(t)
	salt := bytes.Repeat([]byte{1}, webhookSalt)
	set := &command.SetWebhook{User: "ada", Url: "https://example.org/hook", Salt: salt}
	w.expect(command.Result_NOT_FOUND, set)
	w.ok(&command.SaveUser{Name: "ada", Create: true})
	w.expect(command.Result_INVALID, &command.SetWebhook{User: "ada", Url: "https://example.org/hook"})
	w.ok(set)
	name := "Ada"
	w.ok(&command.SaveUser{Name: "ada", FullName: &name})
	w.reopen()
	if u := w.s.Accounts().User("ada"); u.WebhookUrl != set.Url || !bytes.Equal(u.WebhookSalt, salt) {
		t.Errorf("stored: %v", u)
	}
	w.ok(&command.SetWebhook{User: "ada"})
	if u := w.s.Accounts().User("ada"); u.WebhookUrl != "" {
		t.Errorf("still stored: %v", u)
	}
}

// TestDeletedNoticesAreNotRead: the last notice of an owner is found without reading the later ones that are deleted.
func TestDeletedNoticesAreNotRead(t *testing.T) {
	const jobs, kept = 500, 7
	w := newTestStore(t).setUp()
	for n := range jobs {
		c := createJob(n)
		c.Notify = NotifyMail
		w.ok(c)
		w.ok(&command.AbortJob{Id: c.Id})
		if n >= kept {
			w.ok(&command.DeleteJobs{Ids: []string{c.Id}})
		}
	}
	var found []WaitingNotices
	allocations := testing.AllocsPerRun(5, func() {
		w.view(func(v *View) (err error) { found, err = v.WaitingNotices(NotifyMail); return err })
	})
	if len(found) != 1 || found[0].LastUs != w.head(jobID(kept-1)).NoticeUs || allocations > 2*jobs {
		t.Errorf("%+v with %.0f allocations", found, allocations)
	}
}

func TestSetAlerts(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.SaveUser{Name: "ada", Create: true})
	w.expect(command.Result_REFUSED, &command.SetAlerts{User: "ada", Alerts: NotifyMail})
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	w.expect(command.Result_NOT_FOUND, &command.SetAlerts{User: "eve", Alerts: NotifyMail})
	w.expect(command.Result_INVALID, &command.SetAlerts{User: "ada", Alerts: "pigeon"})
	for _, alerts := range []string{NotifyMail, NotifyWebhook, ""} {
		w.ok(&command.SetAlerts{User: "ada", Alerts: alerts})
		got := ""
		for _, u := range w.s.Accounts().UsersWithAlerts() {
			got += u.Alerts
		}
		if got != alerts {
			t.Errorf("alerts %q, want %q", got, alerts)
		}
	}
}
