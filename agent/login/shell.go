package login

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"consort/agent/policy"
)

// This file has the environment of the shell in which "consort sbatch" is typed. It takes the place of a login.

// shellFormat is the first field of the result of Capture. A NUL ends each field.
const shellFormat = "consort shell 1"

// notPassed are the variables that a job does not get from the shell, beside Consort's own. The client obeys the first
// two itself. With the others, sbatch could reach a cluster where the agent does not look for the job.
var notPassed = []string{"SBATCH_ARRAY_INX", "SBATCH_WAIT", "SLURM_CONF", "SLURM_CONF_SERVER"}

// Capture returns some variables, with the umask and the limits that this process has inherited, for ParseShell.
func Capture(ctx context.Context, variables []string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "/bin/bash", "-p", "-c", `printf "%s\0" `+umaskAndLimits) // Go has raised a limit of its own
	cmd.Env = []string{}
	settings, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("read the umask and the limits with /bin/bash: %w", err)
	}

	content := append([]byte(shellFormat+"\x00"), settings...)
	for _, v := range variables {
		name, _, _ := strings.Cut(v, "=")
		if !strings.HasPrefix(name, "CONSORT_") && !slices.Contains(notPassed, name) {
			content = append(content, v+"\x00"...)
		}
	}
	return content, nil
}

// ParseShell reads the result of Capture. Unlike a login, it keeps the variables of the session, as sbatch does.
func ParseShell(content []byte) (*Environment, error) {
	text, isWhole := strings.CutSuffix(string(content), "\x00")
	fields := strings.Split(text, "\x00")
	if !isWhole || fields[0] != shellFormat || len(fields) <= settingFields {
		return nil, errors.New("the file is damaged, or is from a newer version of consort")
	}

	e := parse(fields[1:])
	for _, field := range fields[1+settingFields:] {
		name, value, _ := strings.Cut(field, "=")
		if policy.MaySet(name) {
			e.Variables[name] = value
		} else if !function.MatchString(name) {
			e.FunctionVariables = append(e.FunctionVariables, field)
		}
	}
	return e, nil
}
