package authortest

import (
	"encoding/base64"
	"net/http"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

func TestTokenOfApplication(t *testing.T) {
	w := newWorld(t)
	w.operator.want(2, "code", "token add --application archive")
	w.operator.want(1, "lower-case", "token add --application Archive --code trial")

	// The token outlasts the login with which an operator has created it.
	operator := w.operator
	login := decode[userapi.Token](t, w.operator.ok("token add --days 1 -o json"))
	operator.token = login.Token
	token := decode[userapi.Token](t, operator.ok("token add --application archive --code trial,fold --days 365 -o json"))
	w.operator.ok("token revoke", login.ID)
	asAda := coordtest.Request{Method: "GET", Path: "/api/v1/jobs", Header: http.Header{
		"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte("ada:"+token.Token))},
	}}
	w.Want(http.StatusOK, w.Do(asAda))

	w.operator.ok("group set archive --max-jobs 10")
	w.operator.want(0, "ada@archive", "user ls")
	w.operator.want(0, "for fold, trial", "token ls --application archive")
	w.operator.ok("token revoke", token.ID)
	w.Want(http.StatusUnauthorized, w.Do(asAda))
}
