package coordinator_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// changes are valid requests of the routes that change something. JOB is the id of a job, MARK and NAME those of
// its owner, and TOKEN the id of a token.
// Routes below /sites/v1/ need the token of a site.
var changes = map[route][]string{
	{"POST", "/rest/:list"}:                              {"PHASE=RUN", "text=x"},
	{"POST", "/sync/:list"}:                              {"number=wrong"}, // a valid request would wait for its job
	{"POST", "/rest/:list/:id"}:                          {"ACTION=DELETE"},
	{"POST", "/rest/:list/:id/phase"}:                    {"PHASE=RUN", "PHASE=ABORT"},
	{"POST", "/rest/:list/:id/executionduration"}:        {"EXECUTIONDURATION=60"},
	{"POST", "/rest/:list/:id/destruction"}:              {"DESTRUCTION=2030-01-01T00:00:00Z"},
	{"POST", "/rest/:list/:id/parameters"}:               {"text=stolen"},
	{"PUT", "/rest/:list/:id/parameters/:name"}:          {"stolen"},
	{"DELETE", "/rest/:list/:id"}:                        {""},
	{"POST", "/provsap"}:                                 {"ID=job:JOB"},
	{"POST", "/api/v1/provenance/retractions"}:           {`{"entity":"ent:JOB.r.answer","reason":"stolen"}`},
	{"POST", "/api/v1/provenance/study/keep"}:            {`{"id":"JOB","until":"2100-01-01T00:00:00Z"}`},
	{"POST", "/api/v1/provenance/study/files"}:           {`{"files":[{"job":"JOB","sha256":"","size":1}]}`},
	{"POST", "/api/v1/provenance/lost-history"}:          {`{"jobs":["JOB"]}`, `{"sweep":"NAME:MARK-sweep"}`},
	{"POST", "/cite/:id"}:                                {"days=300"},
	{"POST", "/api/v1/jobs/delete"}:                      {`{"jobs":["JOB"]}`},
	{"POST", "/api/v1/cluster/invitations"}:              {"{}"},
	{"POST", "/api/v1/cluster/transfer"}:                 {"{}"},
	{"POST", "/api/v1/cluster/upgrade"}:                  {"{}"},
	{"POST", "/api/v1/cluster/backup"}:                   {"{}"},
	{"POST", "/api/v1/cluster/verify"}:                   {"{}"},
	{"DELETE", "/api/v1/cluster/nodes/:node"}:            {""},
	{"POST", "/api/v1/sites"}:                            {`{"name":"rome"}`},
	{"DELETE", "/api/v1/sites/:name"}:                    {""},
	{"POST", "/api/v1/users"}:                            {`{"name":"carol","roles":["operator"]}`},
	{"PATCH", "/api/v1/users/:name"}:                     {`{"disabled":true}`, `{"roles":["operator"]}`},
	{"POST", "/api/v1/groups"}:                           {`{"name":"radio"}`},
	{"PATCH", "/api/v1/groups/:name"}:                    {`{"title":"stolen"}`},
	{"POST", "/api/v1/tokens"}:                           {`{"user":"NAME","name":"stolen","scope":"all"}`},
	{"DELETE", "/api/v1/tokens/:id"}:                     {""},
	{"PUT", "/api/v1/access"}:                            {`{"kind":"definition","name":"MARK-code","users":["bob","alice"]}`},
	{"POST", "/login"}:                                   {"token=wrong&next=/jobs/JOB"},
	{"POST", "/logout"}:                                  {""},
	{"POST", "/login/portal"}:                            {"origin=https://other.example&codes=MARK-code"},
	{"POST", "/login/program"}:                           {"request=wrong"},
	{"POST", "/api/v1/login"}:                            {`{"sha256":"00","machine":"x","scope":"all","days":1}`},
	{"DELETE", "/api/v1/users/:name/openid"}:             {""},
	{"POST", "/api/v1/users/:name/invitation"}:           {""},
	{"POST", "/password"}:                                {"old=wrong&password=long+enough+to+be+one"},
	{"DELETE", "/api/v1/groups/:name"}:                   {""},
	{"POST", "/jobs/confirm"}:                            {"do=abort&job=JOB", "do=delete&job=JOB"},
	{"POST", "/codes/:code"}:                             {"text=x", "form.from=JOB"},
	{"POST", "/codes/:code/preview"}:                     {"text=x", "form.from=JOB"},
	{"POST", "/jobs/:id/notify"}:                         {"NOTIFY=webhook"},
	{"PUT", "/api/v1/jobs/:id/notify"}:                   {`{"notify":"webhook"}`},
	{"PUT", "/api/v1/jobs/:id/priority"}:                 {`{"priority":9}`},
	{"PUT", "/api/v1/jobs/:id/first"}:                    {`{"first":true}`},
	{"POST", "/api/v1/definitions/:name/check"}:          {`{"parameters":{"data":["consort:JOB/answer"]}}`},
	{"PUT", "/api/v1/closed"}:                            {`{"kind":"definition","name":"MARK-code","closed":true}`},
	{"PUT", "/api/v1/account/webhook"}:                   {`{"url":""}`},
	{"PUT", "/api/v1/account/alerts"}:                    {`{"alerts":"webhook"}`},
	{"POST", "/admin/diagnosis"}:                         {"token=wrong"},
	{"POST", "/admin/alerts"}:                            {"alerts=webhook"},
	{"POST", "/jobs/:id/share"}:                          {"user=bob", "days=9", "remove-group=users"},
	{"POST", "/api/v1/jobs/:id/links"}:                   {`{"days":9}`},
	{"PATCH", "/api/v1/jobs/:id/sharing"}:                {`{"addUsers":["alice","bob"]}`},
	{"DELETE", "/api/v1/jobs/:id/links/:link"}:           {""},
	{"POST", "/api/v1/definitions"}:                      {"{}"}, // TestAuthorsOwnTheirCodes sends files
	{"PUT", "/api/v1/definitions/:name/status"}:          {`{"status":"withdrawn","reason":"stolen"}`},
	{"DELETE", "/api/v1/definitions/:name/packages"}:     {""},
	{"POST", "/api/v1/definitions/:name/packages/check"}: {`{"packages":[]}`},
	{"POST", "/publish"}:                                 {"base=MARK-code"},
	{"POST", "/publish/:code/status"}:                    {"status=withdrawn&reason=stolen"},
	{"POST", "/account/keep"}:                            {"job=JOB"},
	{"POST", "/account/disconnect"}:                      {"issuer=https://iam.example.org"},
	{"POST", "/account/revoke"}:                          {"token=TOKEN"},
	{"POST", "/account/tokens"}:                          {"name=mine&scope=all&days=0"}, // refused: a new token of the caller is a change, too
	{"POST", "/jobs/:id/run"}:                            {""},

	{"POST", "/api/v1/jobs"}: {
		`{"definition":"trial","values":{"data":"consort:JOB/answer"}}`, `{"definition":"MARK-code"}`,
	},
	{"PATCH", "/api/v1/jobs/:id"}:       {`{"values":{"text":"stolen"}}`, `{"settings":{"RUNID":"stolen"}}`},
	{"DELETE", "/api/v1/jobs/:id"}:      {""},
	{"POST", "/api/v1/jobs/:id/run"}:    {""},
	{"POST", "/api/v1/jobs/:id/abort"}:  {""},
	{"POST", "/api/v1/jobs/:id/repeat"}: {`{"values":{"password":null}}`},

	{"POST", "/api/v1/jobs/:id/public/plan"}: {"{}"},
	{"PUT", "/api/v1/jobs/:id/public"}:       {`{"confirmation":"guessed"}`},
	{"DELETE", "/api/v1/jobs/:id/public"}:    {""},
	{"POST", "/jobs/:id/public"}:             {"title=stolen", "confirm=guessed"},
	{"POST", "/jobs/:id/withdraw"}:           {""},

	{"POST", "/api/v1/sweeps"}: {
		`{"name":"x","definition":"trial","each":[{"name":"data","text":"consort:JOB/answer"}]}`,
		`{"name":"x","definition":"trial","each":[{"name":"data","text":"sweep:NAME:MARK-sweep/answer"}]}`,
		`{"name":"x","definition":"MARK-code","each":[{"name":"text","text":"a"}]}`,
	},
	{"POST", "/api/v1/sweeps/:name/missing"}:      {`{"files":[]}`},
	{"PUT", "/api/v1/sweeps/:name/files/:sha256"}: {"stolen"},
	{"PUT", "/api/v1/sweeps/:name/files"}:         {"stolen"},
	{"DELETE", "/api/v1/sweeps/:name/files"}:      {""},
	{"POST", "/api/v1/sweeps/:name/retry"}:        {"{}"},
	{"POST", "/api/v1/sweeps/:name/pause"}:        {"{}"},
	{"POST", "/api/v1/sweeps/:name/resume"}:       {`{"parallel":1}`},
	{"POST", "/api/v1/sweeps/:name/abort"}:        {"{}"},
	{"PUT", "/api/v1/sweeps/:name/destruction"}:   {"{}"},
	{"PATCH", "/api/v1/sweeps/:name/sharing"}:     {`{"addUsers":["alice","bob"]}`},
	{"DELETE", "/api/v1/sweeps/:name"}:            {""},

	{"PUT", "/api/v1/groups/:name/budget"}:    {`{"after":"2020-01","before":"2039-01","coreHours":0}`},
	{"DELETE", "/api/v1/groups/:name/budget"}: {""},
	{"POST", "/usage/budget"}:                 {"group=users&from=2020-01&to=2039-01&hours=0"},

	{"PUT", "/api/v1/credentials/:name"}:    {`{"prefixes":["https://a.example/"],"sites":[]}`}, // refused, like a token
	{"PATCH", "/api/v1/credentials/:name"}:  {`{"sites":["paris"]}`},
	{"DELETE", "/api/v1/credentials/:name"}: {""},
	{"POST", "/account/portals"}:            {"origin=" + portalOrigin + "&credential=eso"},
	{"POST", "/account/credentials"}:        {"do=change&name=eso&site=paris", "do=remove&name=eso"},

	{"OPTIONS", "/api/v1/uploads"}:    {""},
	{"POST", "/api/v1/uploads"}:       {""},
	{"POST", "/api/v1/uploads/:id"}:   {"stolen"},
	{"PATCH", "/api/v1/uploads/:id"}:  {"stolen"},
	{"DELETE", "/api/v1/uploads/:id"}: {""},
	{"POST", "/account/uploads"}:      {"upload=UPLOAD"},

	{"POST", "/sweeps/:name/retry"}:  {""},
	{"POST", "/sweeps/:name/pause"}:  {""},
	{"POST", "/sweeps/:name/resume"}: {""},
	{"POST", "/sweeps/:name/abort"}:  {""},
	{"POST", "/sweeps/:name/delete"}: {""},
	{"POST", "/sweeps/:name/keep"}:   {"until=2030-01-01"},
	{"POST", "/sweeps/:name/share"}:  {"user=bob"},

	{"PUT", "/api/v1/sites/:name/downtime"}:      {`{"end":"2100-01-01T00:00:00Z","reason":"stolen"}`},
	{"DELETE", "/api/v1/sites/:name/downtime"}:   {""},
	{"POST", "/api/v1/sites/:name/tests"}:        {""},
	{"PUT", "/api/v1/personal-sites"}:            {`{"limit":0}`},
	{"POST", "/api/v1/sites/:name/files"}:        {`{"paths":["/"]}`},
	{"POST", "/api/v1/scripts/check"}:            {`{"source":"","job":{"values":{"data":["consort:JOB/answer"]}}}`},
	{"POST", "/api/v1/scripts"}:                  {""},
	{"POST", "/api/v1/scripts/:name/signatures"}: {`{"requests":[]}`},
	{"POST", "/api/v1/scripts/:name/sources"}:    {`{}`},

	{"PUT", "/api/v1/announcement"}: {`{"text":"stolen"}`},
	{"POST", "/site/:site"}:         {"do=plan&end=2100-01-01&reason=stolen", "do=drain", "do=test"},
	{"POST", "/announcement"}:       {"text=stolen"},

	{"POST", "/publish/:code/sites"}:                    {"grant=paris"},
	{"POST", "/publish/:code/delete"}:                   {""},
	{"DELETE", "/api/v1/definitions/:name"}:             {""},
	{"PUT", "/api/v1/definitions/:name/sites/:site"}:    {""},
	{"DELETE", "/api/v1/definitions/:name/sites/:site"}: {""},
	{"DELETE", "/api/v1/aliases/:name"}:                 {""},
	{"POST", "/api/v1/uploads/check"}:                   {`{"definition":"MARK-code","files":[{"size":1}]}`},

	{"POST", "/api/v1/removals"}:    {`{"kind":"user","name":"NAME"}`, `{"kind":"definition","name":"MARK-code"}`},
	{"POST", "/admin/users"}:        {"name=carol"},
	{"POST", "/admin/users/:name"}:  {"do=save&roles=operator", "do=invite", "do=revoke&token=TOKEN", "do=remove&sure=yes"},
	{"POST", "/admin/groups"}:       {"name=radio"},
	{"POST", "/admin/groups/:name"}: {"do=save&title=stolen&share=1", "do=remove&sure=yes"},
	{"POST", "/admin/sites/:site"}:  {"do=access&users=bob", "do=close", "do=revoke&sure=yes", "do=remove&sure=yes"},
	{"POST", "/admin/codes/:code"}:  {"do=access&users=bob", "do=close", "do=remove&sure=yes"},

	{"POST", "/api/v1/cluster/backup/state"}:  {""},
	{"POST", "/api/v1/cluster/backup/files"}:  {`{"sha256":[]}`},
	{"PUT", "/api/v1/cluster/backup/running"}: {`{"time":"2026-01-31T12:00:00Z"}`},
	{"PUT", "/api/v1/cluster/backup/last"}:    {`{"time":"2026-01-31T12:00:00Z"}`},

	{"POST", "/api/v1/imports/applications"}: {
		`{"name":"portal","tokenSha256":"` + strings.Repeat("ab", 32) + `","codes":["MARK-code"]}`,
	},
	{"POST", "/api/v1/imports/users"}:       {`{"source":"old","users":[{"name":"NAME"}]}`},
	{"POST", "/api/v1/imports/jobs/check"}:  {`{"source":"old","formerIds":["JOB"]}`},
	{"POST", "/api/v1/imports/files/check"}: {`{"sha256":[]}`},
	{"POST", "/api/v1/imports/files"}:       {""},
	{"POST", "/api/v1/imports/jobs"}: {`{"source":"old","jobs":[{"formerId":"a1","definition":"trial@1.0.0",
		"owner":"NAME","phase":"PENDING","created":"2020-01-02T03:04:05Z"}]}`},
}

// TestChangesByOthers: nobody changes a job or an account of somebody else, and the refusals reveal nothing of it.
func TestChangesByOthers(t *testing.T) {
	w := newPrivacy(t)
	before := w.snapshot()
	for _, r := range w.routes {
		if slices.Contains([]string{http.MethodGet, http.MethodHead}, r.method) {
			continue
		}
		bodies := changes[r]
		if strings.HasPrefix(r.path, "/sites/v1/") {
			bodies = []string{"{}"}
		}
		if path, isOpus := strings.CutPrefix(r.path, "/opus"); isOpus {
			bodies = changesAsInOpus(r.method, path)
		}
		if len(bodies) == 0 {
			t.Errorf("%s %s: give the test a valid request", r.method, r.path)
		}
		for _, o := range w.owners {
			for _, asker := range w.owners {
				if asker != o {
					w.tryChange(t, r, o, asker, bodies)
				}
			}
		}
	}
	if diff := cmp.Diff(before, w.snapshot()); diff != "" {
		t.Errorf("something has changed (-before +after):\n%s", diff)
	}
}

// changesAsInOpus returns valid requests of a route below /opus.
func changesAsInOpus(method, path string) []string {
	switch {
	case strings.HasSuffix(path, "/*"): // they are gone
		return []string{""}
	case method == http.MethodPost && strings.HasSuffix(path, "/parameters/:name"):
		return []string{"VALUE=stolen"}
	}
	return changes[route{method, strings.Replace(path, "/uws/", "/rest/", 1)}]
}

func (w *privacy) tryChange(t *testing.T, r route, o, asker *owner, bodies []string) {
	for _, path := range w.paths(r, o) {
		for _, body := range bodies {
			body = strings.NewReplacer("JOB", o.jobs[0], "MARK", o.mark(), "NAME", o.name, "TOKEN", o.values["token"][0],
				"UPLOAD", o.values["upload"][0]).Replace(body)
			kind := "application/x-www-form-urlencoded"
			if strings.HasPrefix(body, "{") {
				kind = "application/json"
			}
			if r.path == "/api/v1/uploads/:id" {
				kind = userapi.PieceType
			}
			a := w.Do(coordtest.Request{
				Method: r.method, Path: path, Token: asker.token, Type: kind, Body: strings.NewReader(body),
				Header: tusHeader(),
			})
			if found := o.find(path+"?"+body, a); found != "" {
				t.Errorf("%s: %s %s %q: status %d: …%s…", asker.name, r.method, path, body, a.Status, found)
			}
		}
	}
}

// snapshot returns the jobs of all owners and the accounts, as the operator sees them.
func (w *privacy) snapshot() string {
	w.T.Helper()
	var all bytes.Buffer
	read := func(path string) {
		a := w.Want(http.StatusOK, w.GetAs(coordtest.Operator, "/api/v1"+path))
		if err := json.Indent(&all, a.Body, "", " "); err != nil {
			w.T.Fatal(err)
		}
	}
	for _, o := range w.owners {
		for _, id := range o.jobs {
			read("/jobs/" + id)
		}
		upload := w.Do(coordtest.Request{
			Method: http.MethodHead, Path: "/api/v1/uploads/" + o.values["upload"][0], Token: o.token, Header: tusHeader(),
		})
		fmt.Fprintln(&all, "upload:", upload.Status, upload.Header.Get("Upload-Offset"))
		// The leader may repeat the last step of the abort, which gives the sweep a version and changes nothing else.
		var sweep userapi.Sweep
		w.JSON(coordtest.Operator, "/sweeps/"+o.values["sweep"][0], &sweep)
		sweep.Version = 0
		if err := json.NewEncoder(&all).Encode(sweep); err != nil {
			w.T.Fatal(err)
		}
	}
	for _, path := range []string{
		"/users", "/groups", "/tokens?user=*", "/access", "/provenance/retractions", "/definitions", "/budgets",
	} {
		read(path)
	}
	return all.String()
}

// TestEventsOfOthers: the live pages of one user get nothing when a job of another user changes.
func TestEventsOfOthers(t *testing.T) {
	w := newPrivacy(t)
	alice, bob := w.owners[0], w.owners[1]
	b := coordtest.NewBrowser(t, w.Node).Login(bob.token)
	for _, r := range w.routes {
		if r.method != http.MethodGet || !r.isStream() {
			continue
		}
		for _, path := range w.paths(r, alice) {
			stream, stop := b.Follow(path, "same-origin")
			end := "" // a refusal is read to its end
			if stream.StatusCode == http.StatusOK {
				w.create(alice, "RUN")
				end = w.create(bob, "RUN")
				if path == "/sites/live" { // it has no jobs, so its last part is the end
					end = "</ul>"
				}
			} else if stream.StatusCode != http.StatusNotFound && (path != "/admin/live" || stream.StatusCode != http.StatusForbidden) {
				t.Errorf("%s: status %d", path, stream.StatusCode)
			}
			text := readUntil(t, stream.Body, end)
			if found := alice.find(path, &coordtest.Answer{Header: stream.Header, Body: text}); found != "" {
				t.Errorf("%s: …%s…", path, found)
			}
			stop()
		}
	}
}

// readUntil reads until it finds a text, or to the end.
func readUntil(t *testing.T, r io.Reader, text string) (read []byte) {
	t.Helper()
	part := make([]byte, 4096)
	for text == "" || !bytes.Contains(read, []byte(text)) {
		n, err := r.Read(part)
		read = append(read, part[:n]...)
		if err != nil {
			if text != "" {
				t.Errorf("%v before %q in %.500q", err, text, read)
			}
			break
		}
	}
	return read
}

// changing are the parts of answers that differ between two requests.
var changing = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z?|-\d{4}-\d{6}"|"requestId":"[^"]*"|data-(since|now)="\d+"|have=\w+|` +
	`[\d.]+ s\b|value="[A-Z0-9]{26}"|key=[\w-]+|[\d.]+%|\d\d:\d\d|<line[^>]*>|(?s:<svg class="axis">.*?</svg>)`)

// TestCountsOfOthers: what a user reads stays the same, whatever jobs others have.
func TestCountsOfOthers(t *testing.T) {
	testenv.Slow(t)
	w := startPrivacy(t)
	alice, bob := w.owners[0], w.owners[1]
	w.runJobs(bob)
	w.create(bob, "")
	w.collect(bob)
	bob.queries, bob.values["id"] = []string{""}, bob.jobs[:1]
	before := map[string]string{}
	for range 2 { // the first time, pages also show which jobs bob has not seen
		for _, request := range w.requests(bob) {
			if !strings.HasSuffix(request, "?") {
				continue // the rest would only take time
			}
			before[request] = changing.ReplaceAllString(w.GetAs(bob.token, request).Text(), "")
		}
	}

	w.runJobs(alice)
	w.create(alice, "RUN")
	w.create(alice, "")
	for request, text := range before {
		if after := changing.ReplaceAllString(w.GetAs(bob.token, request).Text(), ""); after != text {
			i := 0
			for i < min(len(after), len(text)) && after[i] == text[i] {
				i++
			}
			t.Errorf("%s: first …%s…, then …%s…", request, text[max(0, i-80):min(len(text), i+80)],
				after[max(0, i-80):min(len(after), i+80)])
		}
	}
}
