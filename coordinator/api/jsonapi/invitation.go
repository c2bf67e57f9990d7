package jsonapi

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/downloads"
	"consort/shared/userapi"
)

// addCommand adds the lines that fetch, check, enrol and start the agent. If there is no program to fetch, it adds the
// reason, and the lines expect a program that was copied.
func (h *Handlers) addCommand(c *fiber.Ctx, invitation *userapi.Invitation) error {
	base := request.Base(c)
	programs, err := h.Program.Find(request.Context(c), downloads.AgentName)
	switch {
	case errors.Is(err, downloads.ErrNone):
		invitation.Problem = err.Error()
	case err != nil:
		return err
	default:
		isOwn := func(p downloads.Program) bool { return p.Platform == runtime.GOOS+"-"+runtime.GOARCH }
		program := programs[max(0, slices.IndexFunc(programs, isOwn))]
		invitation.Agent = &userapi.AgentProgram{URL: base + userapi.AgentPath + program.Platform, SHA256: program.SHA256}
	}
	invitation.Command = installCommand(base, invitation.Token, programs)
	return nil
}

// stopIfEnrolled keeps the download from replacing the program of an agent that is already in the directory.
const stopIfEnrolled = "{ [ ! -e agent.toml ] || ! echo 'A site is already enrolled here; to enrol again, move agent.toml away' >&2; }"

// installCommand returns lines for a POSIX shell. Each runs only if the one before succeeded. The token is an argument
// of echo, which is a part of the shell, so other users of the machine do not see it in the list of processes.
func installCommand(server, token string, programs []downloads.Program) string {
	lines := []string{"mkdir -p -m 700 ~/consort && cd ~/consort", stopIfEnrolled}
	fetch := "curl -fsS -o " + downloads.AgentName + " " + server + userapi.AgentPath
	switch {
	case len(programs) == 1:
		lines = append(lines, fetch+programs[0].Platform,
			fmt.Sprintf("echo '%s  %s' | sha256sum -c", programs[0].SHA256, downloads.AgentName))
	case len(programs) > 1:
		lines = append(lines, downloads.Choice(downloads.AgentName, programs), fetch+"$platform",
			fmt.Sprintf(`echo "$sum  %s" | sha256sum -c`, downloads.AgentName))
	}
	lines = append(lines,
		"chmod 700 "+downloads.AgentName,
		fmt.Sprintf("echo %s | ./%s enroll --server %s --token-file -", token, downloads.AgentName, server),
		fmt.Sprintf("./%s run", downloads.AgentName),
	)
	return strings.Join(lines, " &&\n")
}
