package jsonapi_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// TestEveryRoute checks real requests and answers against the OpenAPI document: each status that it declares, of each
// route.
func TestEveryRoute(t *testing.T) {
	c := newContract(t, coordtest.WithFit, coordtest.WithPeers)
	job := c.useJobs()
	c.useProvenance(job)
	c.useSweeps()
	c.useUploads()
	c.useRunningJob()
	c.useHome()
	operator := c.as(coordtest.Operator)
	operator.useDefinitions()
	operator.useScripts()
	operator.useAccounts()
	operator.useSums(job)
	operator.useImports()
	operator.useSites()
	operator.useCluster()

	for _, path := range slices.Sorted(maps.Keys(c.paths)) {
		for method, op := range c.paths[path] {
			for status := range op.Responses {
				if status != "default" && !c.answered[method+" "+path+" "+status] {
					t.Errorf("%s %s never answered with %s; add a request to this test", method, path, status)
				}
			}
		}
	}
}

// useJobs returns a completed job.
func (c *contract) useJobs() userapi.Job {
	id := parse[userapi.Job](c.T, c.upload(201, "POST /jobs",
		part{"request", "", `{"definition":"trial","values":{"password":"secret"}}`}, part{"data", "a.dat", "a"})).ID
	job := "/jobs/" + id
	c.call(200, "PATCH "+job, `{"values":{"number":3,"many":["a","b"]},"settings":{"RUNID":"first"}}`)
	c.call(200, "POST "+job+"/run", "")
	c.call(200, "GET "+job+"/why", "")
	c.call(204, "PUT "+job+"/priority", `{"priority":2}`)
	c.call(204, "PUT "+job+"/notify", `{"notify":"none"}`)
	c.as(coordtest.Operator).call(204, "PUT "+job+"/first", `{"first":true}`)
	c.complete(id, coordtest.MainOutput("42"), coordtest.Output{Output: "files", Path: "out/1", Data: []byte("1")})
	for _, path := range []string{
		"/logs/stdout", "/results/answer", "/results/answer/table", "/results/files/members", "/results/files/tar",
	} {
		c.call(200, "GET "+job+path, "")
	}
	c.call(206, "GET "+job+"/results/result", "", "Range", "bytes=1-")
	c.call(200, "GET /jobs", "")

	c.call(204, "PATCH "+job+"/sharing", `{"addUsers":["bob"]}`)
	link := parse[userapi.Link](c.T, c.call(201, "POST "+job+"/links", `{"days":1}`))
	c.call(200, "GET "+job+"/sharing", "")
	c.call(204, "DELETE "+job+"/links/"+link.ID, "")

	c.as(coordtest.Operator).call(204, "PATCH /groups/users", `{"publicResults":true}`)
	plan := parse[userapi.PublicPlan](c.T, c.call(200, "POST "+job+"/public/plan", `{"title":"A trial"}`))
	c.call(200, "PUT "+job+"/public", `{"title":"A trial","confirmation":"`+plan.Confirmation+`"}`)
	c.call(200, "GET "+job+"/public", "")
	c.call(200, "GET /public-results", "")
	c.call(204, "DELETE "+job+"/public", "")

	events := c.follow("?job="+id, "")
	events.next()
	events.close()

	again := parse[userapi.Job](c.T, c.call(201, "POST "+job+"/repeat", `{"values":{"password":null}}`))
	c.call(200, "POST /jobs/"+again.ID+"/abort", "")
	c.call(204, "DELETE /jobs/"+again.ID, "")
	c.call(200, "POST /jobs/delete", `{"jobs":["`+c.create(`{"definition":"trial"}`).ID+`"]}`)
	return parse[userapi.Job](c.T, c.call(200, "GET "+job+"?wait=1", ""))
}

func (c *contract) useProvenance(first userapi.Job) {
	second := c.create(`{"definition":"trial","run":true,"values":{"data":"consort:` + first.ID + `/answer"}}`).ID
	c.complete(second)
	file := "ent:" + first.ID + ".r.answer"
	retraction := `{"entity":"` + file + `","reason":"wrong gain"}`
	c.call(204, "POST /provenance/retractions", retraction)
	c.call(200, "POST /provenance/retractions", retraction)
	for _, path := range []string{
		"lineage?direction=both&id=" + file, "users?id=" + file, "content/" + first.Results[0].SHA256, "jobs?definition=trial",
		"computed?job=" + second, "diff?a=" + first.ID + "&b=" + second, "verify/" + second, "impact?id=" + file,
		"retractions", "study?id=" + second, "study/jobs?id=" + second,
	} {
		c.call(200, "GET /provenance/"+path, "")
	}
	c.call(200, "POST /provenance/lost-history", `{"jobs":["`+first.ID+`"]}`)
	c.call(200, "POST /provenance/study/keep", `{"id":"`+second+`","until":"2100-01-01T00:00:00Z"}`)
	c.call(200, "POST /provenance/study/files",
		fmt.Sprintf(`{"files":[{"job":%q,"sha256":%q,"size":%d}]}`, first.ID, first.Results[0].SHA256, first.Results[0].Size))
	for _, format := range []string{"json", "xml", "n", "ttl", "jsonld", "svg", "rocrate"} {
		c.call(200, "GET /jobs/"+second+"/provenance?format="+format, "")
	}
	c.call(200, "GET /jobs/"+second, "")
}

func (c *contract) useSums(job userapi.Job) {
	c.call(204, "PUT /groups/users/budget", `{"after":"2020-01","before":"2021-01","coreHours":10}`)
	for _, path := range []string{
		"/usage/sums?by=month,user,group,code,site", "/usage/csv?by=site", "/budgets", "/provenance/footprint?id=job:" + job.ID,
	} {
		c.call(200, "GET "+path, "")
	}
	c.call(204, "DELETE /groups/users/budget?after=2020-01&before=2021-01", "")
}

func (c *contract) useSweeps() {
	file := coordtest.MainOutput("a file")
	c.call(200, "POST /sweeps/scan/missing", fmt.Sprintf(`{"files":[{"sha256":%q,"size":6}]}`, file.SHA256()))
	c.Want(204, c.send(coordtest.Request{
		Method: "PUT", Path: "/sweeps/scan/files/" + file.SHA256(), Body: strings.NewReader("a file"),
	}))
	c.Want(204, c.send(coordtest.Request{
		Method: "PUT", Path: "/sweeps/scan/files", Body: strings.NewReader(string(make([]byte, 1024))),
	}))
	c.call(204, "DELETE /sweeps/unused/files", "")
	const scan = `{"name":"scan","definition":"fit","values":{"guess":2.5},"each":[{"name":"target","text":"Sun,Vega"}]}`
	c.call(201, "POST /sweeps", scan)
	c.call(200, "POST /sweeps", scan)
	answer := coordtest.MainOutput("period = 11\n")
	c.Site.TakeLease().Commit(siteapi.Facts{}, answer)
	c.Site.TakeLease().Fail(definition.ClassUser, "no period", siteapi.Facts{})
	for _, path := range []string{"", "/scan?wait=50", "/scan/rows", "/scan/table", "/scan/table?format=fits", "/scan/results"} {
		c.call(200, "GET /sweeps"+path, "")
	}
	c.call(200, "POST /sweeps/scan/retry", `{"values":{"guess":3}}`)
	c.call(204, "POST /sweeps/scan/pause", "")
	c.call(204, "POST /sweeps/scan/resume", `{"parallel":2}`)
	c.call(204, "POST /sweeps/scan/abort", "")
	c.call(204, "PUT /sweeps/scan/destruction", "{}")
	c.call(204, "PATCH /sweeps/scan/sharing", `{"addUsers":["bob"]}`)
	c.call(204, "DELETE /sweeps/scan", "")
}

func (c *contract) useUploads() {
	c.call(204, "OPTIONS /uploads", "")
	upload := "/uploads/" + parse[userapi.ResumableUpload](c.T, c.call(201, "POST /uploads", "", "Upload-Length", "2")).ID
	for offset, method := range []string{"PATCH", "POST"} {
		c.Want(204, c.send(coordtest.Request{
			Method: method, Path: upload, Type: userapi.PieceType, Body: strings.NewReader("x"),
			Header: map[string][]string{"Upload-Offset": {fmt.Sprint(offset)}, "X-Http-Method-Override": {"PATCH"}},
		}))
	}
	c.call(200, "GET "+upload+"?wait=1", "")
	c.call(200, "GET /uploads", "")
	c.call(204, "DELETE "+upload, "")
}

func (c *contract) useDefinitions() {
	source := func(version, more string) part {
		return part{"definition.toml", "definition.toml", `format = 2
name = "small"
title = "Small"
version = "` + version + `"
run.command = ["/bin/true"]
output = [{ name = "answer", main = true, file = "answer.txt" }]
` + more}
	}
	c.upload(200, "POST /definitions", source("1", `aliases = ["tiny"]`))
	c.upload(200, "POST /definitions", source("2", ""))
	draft := parse[userapi.Publication](c.T, c.upload(200, "POST /definitions?draft=true", source("3", "")))
	small := parse[userapi.Definition](c.T, c.call(200, "GET /definitions/small", ""))
	for _, path := range []string{"", "/small/schema", "/trial/advice", "/small/files/" + small.Files[0].SHA256} {
		c.call(200, "GET /definitions"+path, "")
	}
	c.call(206, "GET /definitions/small/files/"+small.Files[0].SHA256, "", "Range", "bytes=1-")
	c.call(200, "POST /definitions/trial/check", `{"parameters":{"number":["2"]}}`)
	c.call(204, "POST /uploads/check", `{"definition":"trial","files":[{"input":"data","name":"a","size":1}]}`)
	c.call(204, "PUT /definitions/small/sites/paris", "")
	c.call(204, "DELETE /definitions/small/sites/paris", "")
	c.call(204, "DELETE /definitions/small@"+draft.Version, "")
	c.call(204, "PUT /definitions/small@1/status", `{"status":"withdrawn","reason":"wrong"}`)
	c.call(200, "POST /definitions/small/packages/check", `{"packages":[{"path":"a","size":1,"sha256":"`+small.Digest+`"}]}`)
	image, err := c.API().Upload(c.T.Context(), userapi.Upload{Content: strings.NewReader("sif"), Size: 3}, userapi.UploadOptions{})
	if err != nil {
		c.T.Fatal(err)
	}
	lock := packages.Lock{Table: packages.Table{Image: "a.sif"}.Fingerprint(), Environments: []packages.Environment{{
		Platform: packages.X86,
		Packages: []packages.Package{{Kind: packages.Image, Name: "a", File: "a.sif", Size: 3, SHA256: image.SHA256}},
	}}}
	c.upload(200, "POST /definitions", source("4", `packages.image = "a.sif"`), part{packages.LockFile, "lock", string(lock.Text())})
	c.call(204, "PUT /definitions/small@4/status", `{"status":"withdrawn","reason":"large"}`)
	c.call(204, "DELETE /definitions/small@4/packages", "")
	c.call(204, "DELETE /aliases/tiny", "")
	c.call(204, "PUT /closed", `{"kind":"definition","name":"small","closed":true}`)
	c.call(204, "PUT /access", `{"kind":"definition","name":"small","users":["alice"]}`)
}

func (c *contract) useHome() {
	id := c.create(`{"definition":"trial"}`).ID
	c.call(200, "POST /jobs/"+id+"/run", "")
	a := c.Site.TakeLease()
	archive := coordtest.Output{Path: siteapi.HomePath, Data: []byte("tar")}
	a.PushOutputs(archive)
	var sealed siteapi.SealResponse
	c.Site.Call(a.Path()+"/seal", siteapi.SealRequest{Files: []siteapi.File{{Path: archive.Path, SHA256: archive.SHA256(), Size: 3}}}, &sealed)

	home := &siteapi.HomeArchive{SHA256: archive.SHA256(), Size: 3, Proof: sealed.Proofs[0], Files: 1, Paths: []string{"a"}}
	a.Fail(definition.ClassUser, "wrong", siteapi.Facts{Files: &siteapi.AttemptFiles{Home: home}})
	c.call(200, "GET /jobs/"+a.Job, "")
	c.call(200, "GET /jobs/"+a.Job+"/home", "")
}

func (c *contract) useScripts() {
	source := `format = 2
name = "mine"
title = "Mine"
version = "1"
files = ["folder.list"]
run.command = ["true"]
output = [{ name = "files", main = true, file = "out" }]
script.key = "ed25519:` + strings.Repeat("A", 43) + `"`
	c.call(200, "POST /scripts/check", fmt.Sprintf(`{"source":%q,"job":{}}`, source))
	stored := parse[userapi.DefinitionSummary](c.T,
		c.upload(200, "POST /scripts", part{"definition.toml", "main", source}, part{"folder.list", "list", "- 0 755 a/\n"}))
	c.call(204, "POST /scripts/"+stored.Name+"@1/signatures", `{"requests":[]}`)
	c.call(200, "POST /scripts/"+stored.Name+"@1/sources", `{}`)
}

func (c *contract) useImports() {
	file := coordtest.MainOutput("an old file")
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := errors.Join(w.AddFS(fstest.MapFS{"a": {Data: file.Data}}), w.Close()); err != nil {
		c.T.Fatal(err)
	}
	c.call(200, "POST /imports/applications", `{"name":"portal","tokenSha256":"`+file.SHA256()+`","codes":["trial"]}`)
	c.call(200, "POST /imports/users", `{"source":"old","users":[{"name":"alice"}]}`)
	c.call(200, "GET /imports/accounts", "")
	c.call(200, "POST /imports/jobs/check", `{"source":"old","formerIds":["a1"]}`)
	c.call(200, "POST /imports/files/check", `{"sha256":["`+file.SHA256()+`"]}`)
	c.Want(204, c.send(coordtest.Request{Method: "POST", Path: "/imports/files", Body: &archive}))
	answer := parse[userapi.ImportOutcomes](c.T, c.call(200, "POST /imports/jobs", `{"source":"old","jobs":[{"formerId":"a1",
		"definition":"trial@1.0.0","phase":"COMPLETED","created":"2020-01-02T03:04:05Z","batchId":"7",
		"results":[{"name":"answer","fileName":"a.txt","sha256":"`+file.SHA256()+`"}]}]}`))
	c.call(200, "GET /jobs/"+answer.Outcomes[0].ID, "")
}

func (c *contract) useAccounts() {
	c.call(201, "POST /groups", `{"name":"radio"}`)
	c.call(204, "PATCH /groups/radio", `{"title":"Radio"}`)
	c.call(201, "POST /users", `{"name":"carol","groups":["radio"]}`)
	c.call(204, "PATCH /users/carol", `{"email":"carol@example.org"}`)
	c.call(201, "POST /users/carol/invitation", "")
	c.call(204, "DELETE /users/carol/openid", "")
	token := parse[userapi.Token](c.T, c.call(201, "POST /tokens", `{"user":"carol","name":"laptop"}`))
	c.as(token.Token).call(200, "PUT /account/webhook", `{"url":""}`)
	carol := c.as(token.Token)
	carol.call(200, "PUT /credentials/eso", `{"prefixes":["https://a.example/"],"sites":["paris"],"secret":"x"}`)
	carol.call(200, "PATCH /credentials/eso", `{"secret":"y","expires":"2999-01-01T00:00:00Z"}`)
	carol.call(200, "GET /credentials", "")
	carol.call(204, "DELETE /credentials/eso", "")
	c.call(204, "PUT /account/alerts", `{"alerts":"none"}`)
	c.call(200, "GET /attention", "")
	c.as("").call(200, "POST /login", `{"sha256":"`+strings.Repeat("ab", 32)+`","machine":"laptop","scope":"all","days":1}`)
	for _, path := range []string{"account", "usage?user=alice", "users", "groups", "tokens?user=*", "access", "audit"} {
		c.call(200, "GET /"+path, "")
	}
	c.call(204, "DELETE /tokens/"+token.ID, "")
	c.call(200, "DELETE /groups/radio", "")
}

func (c *contract) useSites() {
	c.AddSite("nice")
	c.call(204, "PUT /sites/nice/downtime", `{"end":"2100-01-01T00:00:00Z","reason":"new disks"}`)
	c.call(204, "POST /sites/nice/tests", "")
	c.call(204, "PUT /announcement", `{"text":"Hello","until":"2100-01-01T00:00:00Z"}`)
	c.call(204, "PUT /personal-sites", `{"limit":1}`)
	own := c.AddSiteAs(coordtest.Operator, userapi.AddSite{Name: "desk", Personal: true})
	var agent sync.WaitGroup
	agent.Go(func() {
		own.Post(siteapi.FilesPath, siteapi.FileAnswer{ID: own.Poll(0, 20).Questions[0].ID, Files: []siteapi.SiteFile{{}}})
	})
	c.call(200, "POST /sites/desk.operator/files", `{"id":"1","time":"2030-01-01T00:00:00Z","paths":["/"],"key":"","signature":""}`)
	agent.Wait()
	for _, path := range []string{"site-status", "sites", "announcement", "personal-sites"} {
		c.call(200, "GET /"+path, "")
	}
	c.call(204, "DELETE /sites/nice/downtime", "")
}

func (c *contract) useCluster() {
	c.call(201, "POST /sites", `{"name":"lyon"}`)
	c.call(204, "DELETE /sites/lyon", "")
	c.call(204, "POST /removals", `{"kind":"site","name":"lyon"}`)
	for _, path := range []string{"sites", "version", "openapi.json", "cluster"} {
		c.call(200, "GET /"+path, "")
	}
	c.call(201, "POST /cluster/invitations", `{"lifeSeconds":60}`)
	for _, path := range []string{"upgrade", "verify", "backup", "backup/state"} {
		c.call(200, "POST /cluster/"+path, "")
	}
	c.call(200, "POST /cluster/backup/files", `{"sha256":[]}`)
	c.call(204, "PUT /cluster/backup/running", `{"time":"2026-01-31T12:00:00Z"}`)
	c.call(204, "PUT /cluster/backup/last", `{"time":"2026-01-31T12:00:00Z"}`)

	// Two nodes on a busy machine can be without a leader for a while, and then lose the answer to a change.
	for try, removed := 0, 0; try < 3 && removed != 204; try++ {
		other := c.AddNode().Cluster().SeenBy
		testenv.WaitFor(c.T, "another leader", func() bool { return c.try("POST /cluster/transfer", "{}").Status == 200 })
		testenv.WaitFor(c.T, "the removal of a node", func() bool {
			removed = c.try("DELETE /cluster/nodes/"+other, `{"force":true}`).Status
			return removed == 204 || removed == 404
		})
	}
}
