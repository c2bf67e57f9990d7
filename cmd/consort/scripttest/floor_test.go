package scripttest

import (
	"strings"
	"testing"

	"consort/shared/testenv"
)

// TestServerOfLastRelease follows the advice of the client, with the real server.
func TestServerOfLastRelease(t *testing.T) {
	t.Parallel()
	releases := testenv.Releases(t)
	last := releases[len(releases)-1]
	u := newUser(t)
	u.startDevOf(last.Programs(t).Consort, "")
	u.until("consort cluster status")
	u.ok("echo 'echo 1 >out' >fit.sh")

	u.want(1, "consort job submit periodogram", "too old for this client")
	refusal := u.want(125, "consort run fit.sh", last.Version(), "too old for this client")
	u.ok("consort version; consort cluster attention; consort cluster verify", last.Version())
	u.ok("consort login $CONSORT_SERVER; consort cluster backup ~/saved; consort cluster check-backup ~/saved", "is intact")

	u.ok(lastLine(refusal), "Installed")
	const installed = "~/.local/bin/consort "
	u.until(installed + "site ls | grep -q online")
	u.ok("test $("+installed+"job ls -o json | grep -c '\"id\"') = 0; "+installed+"run fit.sh", "Downloaded: out")
	u.want(1, "consort status", "too old for this client", "install.sh")
}

func lastLine(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return lines[len(lines)-1]
}
