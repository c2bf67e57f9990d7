package coordinator_test

import (
	"net"
	"net/http"
	"testing"

	"consort/coordinator"
	"consort/coordinator/api"
	"consort/coordinator/coordtest"
)

// TestCodesOfGuests: a guest of consort dev runs only the examples, and the codes that the owner has allowed.
func TestCodesOfGuests(t *testing.T) {
	w := coordtest.NewWorld(t, func(c *coordinator.Config) {
		c.Auth.AnonymousOperator = true
		c.Auth.GuestCodes = []string{"probe"}
		c.Origins = []string{portalOrigin}
		c.Owner = &api.Owner{Made: func(net.Conn) bool { return false }, Token: "secret"}
	})
	owner, guest := http.Header{"Authorization": {"Bearer secret"}}, http.Header{}

	w.Want(http.StatusCreated, sendWith(w, guest, "POST", "/api/v1/jobs", `{"definition":"probe"}`))
	w.Want(http.StatusNotFound, sendWith(w, guest, "POST", "/api/v1/jobs", `{"definition":"trial"}`))
	w.Want(http.StatusNotFound, sendWith(w, http.Header{"Origin": {portalOrigin}}, "GET", "/api/v1/definitions/trial", ""))

	const rule = `{"kind":"definition","name":"trial","groups":["anonymous"]}`
	w.Want(http.StatusUnauthorized, sendWith(w, guest, "PUT", "/api/v1/access", rule))
	w.Want(http.StatusNoContent, sendWith(w, owner, "PUT", "/api/v1/access", rule))
	w.Want(http.StatusCreated, sendWith(w, guest, "POST", "/api/v1/jobs", `{"definition":"trial"}`))
}
