package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/errno"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// Exit statuses.
const (
	exitOK          = 0
	exitFailure     = 1
	exitUsage       = 2
	exitJobError    = 3
	exitJobAborted  = 4
	exitTimeout     = 5
	exitAuth        = 6
	exitUnreachable = 7
	exitFolderGone  = 8
	exitInterrupted = 130
)

// statusError is an error with its own exit status. An empty message prints nothing.
type statusError struct {
	status  int
	message string
	err     error
}

func (e *statusError) Error() string { return e.message }
func (e *statusError) Unwrap() error { return e.err }

// FolderGone gives the error of a server whose data folder is gone its own exit status, so that systemd can be kept
// from starting an empty cluster.
func FolderGone(err error) error { return &statusError{exitFolderGone, err.Error(), err} }

// usageError returns the error for a wrong command line. With cmd it points to the help of that command.
func usageError(cmd *cobra.Command, format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	if cmd != nil {
		text += fmt.Sprintf("\nSee %s --help.", cmd.CommandPath())
	}
	return &statusError{status: exitUsage, message: text}
}

// advice adds to an error what the user can do about it.
type advice struct {
	err  error
	text string
}

func (a *advice) Error() string { return a.err.Error() }
func (a *advice) Unwrap() error { return a.err }

// reportError prints an error with advice, and returns the exit status.
func (a *App) reportError(err error) int {
	if err == nil {
		return exitOK
	}
	if err.Error() != "" {
		a.endLogLine()
	}
	if a.loggedInTo != "" && httpStatus(err) == http.StatusUnauthorized {
		fmt.Fprintf(a.Err, "consort: your login at %s has expired or was revoked; run consort login\n", safeText(a.loggedInTo))
		return exitAuth
	}
	if text := err.Error(); text != "" {
		fmt.Fprintf(a.Err, "consort: %s\n", safeText(text))
	}
	for _, line := range a.adviceFor(err) {
		fmt.Fprintf(a.Err, "%s\n", safeText(line))
	}
	return exitStatus(err)
}

func exitStatus(err error) int {
	var (
		withStatus  *statusError
		unreachable *userapi.Unreachable
	)
	switch {
	case errors.As(err, &withStatus):
		return withStatus.status
	case errors.Is(err, context.Canceled):
		return exitInterrupted
	case errors.Is(err, context.DeadlineExceeded):
		return exitTimeout
	case userapi.IsAuthError(err):
		return exitAuth
	case errors.As(err, &unreachable):
		return exitUnreachable
	}
	return exitFailure
}

// httpStatus returns the status with which the server has refused a request, or 0 for any other error.
func httpStatus(err error) int {
	if problem, ok := errors.AsType[*userapi.Problem](err); ok {
		return problem.Status
	}
	return 0
}

// codeForbidden is the server's error code when the user is known but not permitted.
const codeForbidden = "forbidden"

// adviseOperator adds to a "forbidden" error who can help.
func adviseOperator(err error) error {
	var p *userapi.Problem
	if errors.As(err, &p) && p.Code == codeForbidden {
		return &advice{err, "Your roles or your token do not allow this. Ask an operator, " +
			"or give another token with --token-file or CONSORT_TOKEN."}
	}
	return err
}

// adviceFor returns lines that say what the user can do about an error.
func (a *App) adviceFor(err error) []string {
	if older, ok := errors.AsType[*userapi.OlderServer](err); ok { // no other advice can help
		return []string{a.installAdvice(older.Server)}
	}

	var (
		lines       []string
		given       *advice
		unreachable *userapi.Unreachable
		problem     *userapi.Problem
	)
	if errors.As(err, &given) {
		lines = append(lines, given.text)
	}
	if errors.As(err, &unreachable) {
		lines = append(lines, connectionAdvice(unreachable, a.system))
	}
	if errors.As(err, &problem) {
		switch {
		case problem.Status == 401:
			lines = append(lines, "Log in with consort login, or give an access token with --token-file or CONSORT_TOKEN.")
		case problem.Code == codeForbidden && given == nil && !strings.Contains(problem.Detail, siteapi.ByOperator):
			lines = append(lines, "Only the owner may do this, or a user with a role or a group that you do not have. "+
				"Ask an operator.")
		case problem.Status >= 500 && problem.RequestID != "":
			lines = append(lines, "The operator can find this request in the server's log as "+problem.RequestID+".")
		}
	}

	if errors.Is(err, userapi.ErrHash) {
		lines = append(lines, "The download was deleted. Try again. If it fails again, inform the operator: "+
			"the file on the server may be damaged.")
	}
	if errno.IsDiskFull(err) {
		lines = append(lines, "Free some disk space and run the same command again: it continues where it stopped.")
	} else if errno.IsInUse(err) {
		lines = append(lines, "Close the programs that have the file open, and check the permissions of the file "+
			"and its directory.")
	} else if errors.Is(err, fs.ErrPermission) {
		lines = append(lines, "Check the permissions of the file and its directory.")
	}
	return lines
}

// connectionAdvice says what to do when the server cannot be reached.
func connectionAdvice(u *userapi.Unreachable, s system) string {
	switch {
	case u.IsUntrusted():
		return "Check the server's name. If the server uses a private certificate authority, get its PEM file and run: " +
			"consort login " + s.quote(u.Server) + " --ca FILE"
	case errors.Is(u, userapi.ErrOtherAccount):
		return `Nothing was sent. Log in to your server with "consort login URL", or start your "consort dev" again. ` +
			"To use this server all the same, run: consort login " + s.quote(u.Server)
	case errno.IsRefused(u) && u.Server == DefaultServer:
		return noServerAdvice(s)
	}
	return "Check that the server is running and that --server or CONSORT_SERVER is correct, then try again."
}

// installAdvice names the command that installs the client of a server, in the place where the manual's command puts it.
func (a *App) installAdvice(server string) string {
	const start = "Ask the operator to upgrade the server, or install the server's own client"
	programs := server + userapi.ClientPath

	var authority string
	if named, err := a.serverURL(); err == nil {
		if saved, _ := a.savedAuthority(named); saved != nil { // a damaged file would have stopped the command
			authority = a.authorityFile(named)
		}
	}

	if a.system == onWindows {
		download := "curl.exe -fsS"
		if authority != "" {
			download += " --cacert " + a.system.quote(authority)
		}
		return fmt.Sprintf(`%s, in PowerShell:
  %s -o "$env:TEMP\consort.exe" %s; if ($?) { Move-Item -Force "$env:TEMP\consort.exe" "$env:LOCALAPPDATA\Microsoft\WindowsApps" }`,
			start, download, a.system.quote(programs+"windows-amd64"))
	}

	line := "curl -fsS " + a.system.quote(programs+"install.sh") + " | sh"
	if authority != "" {
		line = "(export CURL_CA_BUNDLE=" + a.system.quote(authority) + "; " + line + ")"
	}
	return start + ":\n  " + line
}
