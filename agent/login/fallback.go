package login

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"consort/shared/lazyregexp"
)

// inMultiplexer has the variables by which start-up files see that tmux, screen or zellij runs already.
var inMultiplexer = []string{"TMUX=/dev/null,0,0", "STY=0.consort", "ZELLIJ=0", "TERM=screen"}

var errTimeout = fmt.Errorf("it takes more than %v", timeout)

// askInteractive reads an interactive login. If that fails, it returns the nearest one that works, with a Warning.
func askInteractive(ctx context.Context) (*Environment, error) {
	e, cause := ask(ctx, nil, "-i")
	if cause == nil {
		return e, nil
	}

	effect := "jobs get their environment from a login inside tmux instead"
	if !errors.Is(cause, errTimeout) {
		e, _ = ask(ctx, inMultiplexer, "-i") // the first failure is the one to report
	}
	if e == nil {
		var err error
		if e, err = ask(ctx, nil); err != nil {
			return nil, err
		}
		effect = "jobs do not get the variables that only an interactive shell sets, for example in ~/.bashrc"
	}
	e.Warning = fmt.Sprintf("the interactive login failed, so %s. In your login files, start programs that need a "+
		"terminal only if [ -t 0 ]. The cause: %v", effect, cause)
	return e, nil
}

// withoutTerminal matches what shells print at every interactive start without a terminal.
var withoutTerminal = lazyregexp.New(`.*(cannot set terminal process group|job control|no access to tty).*\n`)

// lastWords returns the end of a shell's messages, which has the cause of a failure.
func lastWords(messages string) string {
	const most = 200
	messages = strings.TrimSpace(withoutTerminal.ReplaceAllString(messages, ""))
	return messages[max(0, len(messages)-most):]
}
