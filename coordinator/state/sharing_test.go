package state

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

func (w *testStore) addLink(n int, us int64) *command.AddLink {
	return &command.AddLink{Job: jobID(1), Id: fmt.Sprintf("link%06d", n), Sha256: make([]byte, 32),
		ExpiresUs: w.s.LastTime().UnixMicro() + us}
}

const testMinute = 60 * 1e6

func TestSharing(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(createJob(1))
	many := make([]string, maxReaders+1)
	for i := range many {
		many[i] = fmt.Sprint("user", i)
	}
	badHash, badID := w.addLink(1, testMinute), w.addLink(1, testMinute)
	badHash.Sha256, badID.Id = badHash.Sha256[1:], "short"
	for _, c := range []struct {
		want command.Result_Code
		body proto.Message
	}{
		{command.Result_NOT_FOUND, &command.ShareJob{Id: jobID(2), AddUsers: []string{"ada"}}},
		{command.Result_INVALID, &command.ShareJob{Id: jobID(1), AddUsers: []string{"a:b"}}},
		{command.Result_INVALID, &command.ShareJob{Id: jobID(1), AddGroups: []string{"No name"}}},
		{command.Result_INVALID, &command.ShareJob{Id: jobID(1), AddGroups: []string{GroupAnonymous}}},
		{command.Result_TOO_LARGE, &command.ShareJob{Id: jobID(1), AddUsers: many}},
		{command.Result_INVALID, badHash},
		{command.Result_INVALID, badID},
		{command.Result_INVALID, w.addLink(1, -1)},
		{command.Result_INVALID, w.addLink(1, maxLinkLife+testMinute)},
		{command.Result_NOT_FOUND, &command.RevokeLink{Job: jobID(1), Id: "link000001"}},
	} {
		w.expect(c.want, c.body)
	}

	w.ok(&command.ShareJob{Id: jobID(1), AddUsers: []string{"bob", "ada", "bob"}, AddGroups: []string{"radio"}})
	version := w.head(jobID(1)).Version
	w.ok(&command.ShareJob{Id: jobID(1), AddUsers: []string{"ada"}, RemoveUsers: []string{"eve"}})
	if got := w.head(jobID(1)); got.Version != version {
		t.Error("a command that changes nothing changed the version")
	}
	diff(t, &Sharing{Users: []string{"ada", "bob"}, Groups: []string{"radio"}}, w.head(jobID(1)).Sharing)
	w.ok(&command.DeleteJobs{Ids: []string{jobID(1)}})
	w.expect(command.Result_NOT_FOUND, &command.ShareJob{Id: jobID(1), AddUsers: []string{"ada"}})
	if got := w.head(jobID(1)); got.Sharing != nil {
		t.Errorf("the deleted job has %v", got.Sharing)
	}
}

// TestLinksAreLimited: ended links make room for new ones.
func TestLinksAreLimited(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(createJob(1))
	for n := range maxLinks {
		w.ok(w.addLink(n, 1000*testMinute))
	}
	w.expect(command.Result_TOO_LARGE, w.addLink(maxLinks, testMinute))
	w.ok(w.addLink(3, testMinute)) // a repeated command
	w.ok(&command.RevokeLink{Job: jobID(1), Id: "link000003"})
	w.ok(&command.RevokeLink{Job: jobID(1), Id: "link000003"})
	w.ok(w.addLink(maxLinks, testMinute))
	if s := w.head(jobID(1)).Sharing; len(s.Links) != maxLinks || s.link("link000003") != nil {
		t.Errorf("%d links remain: %v", len(s.Links), s)
	}
}

func TestListOfSharedJobs(t *testing.T) {
	w := newTestStore(t).setUp()
	for n := range 7 {
		c := createJob(n)
		c.Owner = "ada"
		if n == 6 {
			c.Owner = "bob" // shares with his own group
		}
		w.ok(c)
	}
	share := func(n int, users, groups []string) {
		w.ok(&command.ShareJob{Id: jobID(n), AddUsers: users, AddGroups: groups})
	}
	share(1, []string{"bob"}, nil)
	share(2, nil, []string{"radio"})
	share(3, []string{"bob", "eve"}, []string{"radio", "solar"}) // listed once
	share(4, []string{"eve"}, []string{"bob"})
	share(5, []string{"bob"}, nil)
	share(6, nil, []string{"radio"})
	w.ok(&command.AbortJob{Id: jobID(1)})
	w.archive(5)

	ofBob := ListQuery{Owner: "bob", SharedWith: []Reader{{Name: "bob"}, {Name: "radio", IsGroup: true}}}
	for _, c := range []struct {
		name   string
		change func(*ListQuery)
		want   []string
	}{
		{"all", func(*ListQuery) {}, []string{jobID(3), jobID(2), jobID(1)}},
		{"aborted", func(q *ListQuery) { q.Phases = []string{"ABORTED"} }, []string{jobID(1)}},
		{"active", func(q *ListQuery) { q.Phases = []string{"QUEUED"} }, []string{jobID(3), jobID(2)}},
		{"archived", func(q *ListQuery) { q.Phases = []string{"ARCHIVED"} }, []string{jobID(5)}},
		{"by id", func(q *ListQuery) { q.Search = jobID(2) }, []string{jobID(2)}},
		{"a job of others by id", func(q *ListQuery) { q.Search = jobID(4) }, nil},
		{"first", func(q *ListQuery) { q.Limit = 1 }, []string{jobID(3)}},
		{"next", func(q *ListQuery) { q.Cursor = Cursor(w.head(jobID(3))) }, []string{jobID(2), jobID(1)}},
	} {
		q := ofBob
		c.change(&q)
		diff(t, c.want, w.list(q))
	}
	w.ok(&command.ShareJob{Id: jobID(3), RemoveUsers: []string{"bob"}, RemoveGroups: []string{"radio"}})
	w.ok(&command.DeleteJobs{Ids: []string{jobID(2)}})
	diff(t, []string{jobID(1)}, w.list(ofBob))
}

// TestDeletedGroup: a new group with the name of a deleted one cannot read what was shared with the old one.
func TestDeletedGroup(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.SaveGroup{Name: "radio", Create: true})
	const jobs = 120 // more than one command changes
	for n := range jobs {
		w.ok(createJob(n))
		w.ok(&command.ShareJob{Id: jobID(n), AddUsers: []string{"ada"}, AddGroups: []string{"radio"}})
	}
	commands := 1
	for ; !w.ok(&command.DeleteGroup{Name: "radio"}).Done; commands++ {
	}
	for n := range jobs {
		diff(t, &Sharing{Users: []string{"ada"}}, w.head(jobID(n)).Sharing)
	}
	if commands < 2 {
		t.Errorf("%d command changed %d jobs", commands, jobs)
	}
}
