package state

import (
	"testing"

	"consort/coordinator/command"
)

// TestOneNameHasOneAuthor: two nodes can both find a name free, so the state decides.
func TestOneNameHasOneAuthor(t *testing.T) {
	w := newTestStore(t)
	claim := func(user, version string) *command.Command {
		return command.New(user, &command.PublishDefinition{Name: "new", Version: version, Digest: "d", Claim: true})
	}
	w.ok(&command.SaveUser{Name: "ada", Create: true})
	w.ok(&command.SaveUser{Name: "eve", Create: true})
	diff(t, command.Result_OK, w.command(claim("ada", "1")).Code)
	diff(t, command.Result_EXISTS, w.command(claim("eve", "1")).Code)
	diff(t, command.Result_EXISTS, w.command(claim("eve", "2")).Code)
	diff(t, command.Result_OK, w.command(claim("ada", "1")).Code)
	diff(t, []string{"author:new"}, w.s.Accounts().User("ada").Roles)
	diff(t, 0, len(w.s.Accounts().User("eve").Roles))
}

// TestWithdrawInsideBatch: the result of a command does not depend on what an earlier one of its batch has read.
func TestWithdrawInsideBatch(t *testing.T) {
	w := newTestStore(t).setUp()
	withdraw := &command.SetDefinitionStatus{Name: "probe", Version: "1.0", Status: command.SetDefinitionStatus_WITHDRAWN}
	results, err := w.s.ApplyBatch([]Entry{
		w.entry(command.New("", createJob(1))), w.entry(command.New("", withdraw)), w.entry(command.New("", createJob(2))),
	})
	if err != nil {
		t.Fatal(err)
	}
	diff(t, command.Result_OK, results[0].(*command.Result).Code)
	diff(t, command.Result_CLOSED, results[2].(*command.Result).Code)

	w.ok(&command.PublishDefinition{Name: "probe", Version: "1.0", Digest: digest}) // as at each start
	w.expect(command.Result_CLOSED, createJob(2))
	w.expect(command.Result_NOT_FOUND, &command.SetDefinitionStatus{Name: "probe", Version: "2"})
	w.expect(command.Result_INVALID, &command.SetDefinitionStatus{Name: "probe", Version: "1.0", Status: 9})
}
