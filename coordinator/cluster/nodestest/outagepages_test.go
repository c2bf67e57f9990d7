package nodestest

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
)

func TestPagesWithoutQuorum(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *coordtest.Node) {
		operator := coordtest.NewBrowser(t, a).Login(coordtest.Operator)
		alice, visitor := coordtest.NewBrowser(t, a).Login(coordtest.Alice), coordtest.NewBrowser(t, a)
		stop(t, b, c)
		time.Sleep(time.Minute)

		visitor.Open(http.StatusOK, "/help")
		visitor.Open(http.StatusOK, "/help/operators/troubleshooting")
		operator.Open(http.StatusServiceUnavailable, "/admin/users")
		diagnosis := operator.Open(http.StatusOK, "/admin")
		coordtest.CheckHas(t, diagnosis, "There is no leader", "1 of 3 answer", "the cluster has stopped")
		for _, text := range []string{"Online: ", "/admin/users", "/admin/alerts"} {
			if strings.Contains(diagnosis, text) {
				t.Errorf("the diagnosis has %q, which is unknown or does not work without a quorum", text)
			}
		}
		follow(t, operator, "/admin")("no-quorum")

		for _, token := range []string{"a token that nobody has ever had", coordtest.Alice} {
			refusal := visitor.SendFrom("/admin", "", "/admin/diagnosis", "token", token)
			coordtest.CheckHas(t, refusal.Text(), `id="refusal-token"`)
		}
		for _, other := range []*coordtest.Browser{alice, visitor} {
			other.Open(http.StatusServiceUnavailable, "/admin/live")
			if text := other.Open(http.StatusServiceUnavailable, "/admin"); strings.Contains(text, "of 3") {
				t.Errorf("a caller who may not read the status sees it:\n%s", text)
			}
		}
		visitor.Submit("/admin/diagnosis", "token", coordtest.Operator)
		coordtest.CheckHas(t, visitor.Open(http.StatusOK, "/admin"), "1 of 3 answer")

		restart(t, []*coordtest.Node{b, c})
		time.Sleep(time.Minute)
		visitor.Open(http.StatusSeeOther, "/admin") // the pass is no login
	})
}
