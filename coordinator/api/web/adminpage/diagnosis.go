package adminpage

import (
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
)

// Without a quorum, /admin is for those to whom "consort cluster status" answers. A browser that is logged in is known
// from the node's own copy of the accounts. A new login would have to be stored by the cluster, so other browsers show
// an access token, and get a pass. A pass opens only this page, at this node, while the node has no quorum.

const (
	passCookie = "consort-diagnosis"
	passLife   = time.Hour
)

// passes keeps the access tokens in memory, so that no cookie contains one.
type passes struct {
	mu    sync.Mutex
	byKey map[string]pass
}

type pass struct {
	token   string
	expires time.Time
}

// add returns the key of a new pass. It replaces the earlier pass of the token.
func (p *passes) add(token string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byKey == nil {
		p.byKey = map[string]pass{}
	}
	maps.DeleteFunc(p.byKey, func(_ string, old pass) bool { return old.token == token || time.Now().After(old.expires) })
	key := rand.Text()
	p.byKey[key] = pass{token, time.Now().Add(passLife)}
	return key
}

func (p *passes) token(key string) (token string, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	found := p.byKey[key]
	return found.token, time.Now().Before(found.expires)
}

// diagnosisReader returns for whom the diagnosis is made, if the caller may see it.
func (h *Handlers) diagnosisReader(c *fiber.Ctx) (auth.Principal, bool) {
	if request.GetInfo(c).ReadsCluster {
		return request.Principal(c), true
	}
	for _, key := range page.Cookies(c, passCookie) {
		if token, ok := h.passes.token(key); ok {
			user, err := h.checkToken(c, token)
			return user, err == nil
		}
	}
	return auth.Principal{}, false
}

// checkToken returns the user of a token that may read the status of the cluster.
func (h *Handlers) checkToken(c *fiber.Ctx, token string) (auth.Principal, error) {
	user, err := h.Guard.CheckToken(token, request.Client(c), time.Now())
	if errors.Is(err, auth.ErrBadCredentials) {
		return user, httperror.BadRequest("this token is not valid; check that you copied all of it")
	}
	if err != nil {
		return user, err
	}
	if h.Guard.Allow(user, auth.ReadCluster, auth.Cluster) != nil {
		return user, httperror.BadRequest("this token may not read the state of the cluster; use that of an operator or auditor")
	}
	return user, nil
}

func (h *Handlers) askForToken(c *fiber.Ctx) error {
	c.Status(http.StatusServiceUnavailable)
	return h.pages.Send(c, "outage", page.Page{Title: "No quorum", Section: "admin", Content: overview{Root: page.Root(c)}})
}

func (h *Handlers) postDiagnosis(c *fiber.Ctx) error {
	form, err := request.ParseForm(c, request.Limits{Form: 16 << 10, Value: 4 << 10}, nil)
	if err != nil {
		return err
	}
	token, _, err := form.Take("token")
	if err != nil {
		return err
	}
	if request.GetInfo(c).IsCutOff {
		token = strings.TrimSpace(token)
		if _, err := h.checkToken(c, token); err != nil {
			return page.AtField("token", err)
		}
		page.SetCookie(c, passCookie, h.passes.add(token), passLife)
	}
	return page.SeeOther(c, page.Path(c, "admin"))
}
