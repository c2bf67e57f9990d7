package cli

import (
	"context"
	"os"
	"strings"

	account "consort/agent/login"
)

// loginVariables returns the variables that an agent in this account would give to a job, or nil. It warns if the job
// would also get another umask.
func (r *scriptRun) loginVariables(ctx context.Context) map[string]string {
	e, err := account.Read(ctx, true)
	if err != nil { // the job reports that
		return nil
	}

	status, _ := os.ReadFile("/proc/self/status") // the system call could only read the umask by changing it
	if text := string(status); strings.Contains(text, "Umask:") && !strings.Contains(text, "Umask:\t"+e.Umask) {
		r.insist("Warning: the job gets the umask %s from a new login, which differs from your shell's umask; set "+
			"it in the script.", e.Umask)
	}
	return e.Variables
}
