package command_test

import (
	"testing"

	"consort/coordinator/command"
)

func TestOnce(t *testing.T) {
	const ok, refused, conflict = command.Result_OK, command.Result_INVALID, command.Result_KEY_CONFLICT
	for name, c := range map[string]struct {
		answers []command.Result_Code // of the log
		keys    string                // of the commands that reach it; "-" for none
		want    command.Outcome
	}{
		"only the first has the key": {[]command.Result_Code{ok, ok}, "k-", command.Done},
		"a refusal leaves it":        {[]command.Result_Code{refused, ok}, "kk", command.Done},
		"nothing follows a conflict": {[]command.Result_Code{conflict, ok}, "k", command.Repeated},
	} {
		ctx, once := command.WithOnce(t.Context(), "k")
		keys := ""
		for _, answer := range c.answers {
			proposed := new(command.Command)
			_, _ = command.ProposeOnce(ctx, proposed, func() (*command.Result, error) {
				keys += max(proposed.RequestKey, "-")
				return &command.Result{Code: answer}, nil
			})
		}
		if keys != c.keys || once.Outcome() != c.want {
			t.Errorf("%s: got the keys %q and the outcome %d, want %q and %d", name, keys, once.Outcome(), c.keys, c.want)
		}
	}
}
