package scripttest

import (
	"os"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func TestScriptsArePrivate(t *testing.T) {
	f := newFederation(t)
	key := f.alice.ok("echo 'cp data copy # my idea' >probe.sh; head -c 50000 /dev/urandom >data; consort key")
	f.alice.want(125, "consort run probe.sh", "allow --scripts --key "+key+" --owners alice", "Nothing was uploaded")
	f.allow("--scripts --owners alice --max-memory 2GiB --key " + f.bob.ok("consort key") + " --key " + key)
	job := f.View(f.alice.ok("consort run -q --detach probe.sh"))
	code := job.Definition + "@" + job.DefinitionVersion
	f.alice.ok("consort run --attach "+job.ID+"; consort prov verify "+job.ID, "runs at rome", "Downloaded: copy")
	f.alice.want(1, "consort job submit --dry-run -p resource_memory=3GiB "+code, "2 GiB")
	f.alice.ok("consort definition ls", "!"+job.Definition)

	f.anonymous.want(125, "consort run true", "you must log in to run scripts")
	f.bob.want(125, "consort run --dry-run true", "does not allow this user's scripts")
	f.bob.want(1, "consort definition show "+code, "no such definition")
	f.bob.want(1, "consort definition show probe.sh", "no such definition")
	f.bob.ok("consort job ls --definition probe.sh; consort job ls --shared --definition probe.sh", "!"+job.ID)
	f.operator.ok("consort job ls --definition probe.sh", job.ID)
	f.bob.want(1, "consort job submit "+code)
	f.operator.want(6, "consort job submit "+code)
	f.operator.want(1, "consort-agent --config ~/site/agent.toml allow --yes "+code, "!my idea")
	f.bob.ok("cp "+f.alice.home+"/study/work/data .; consort run --detach true", "Uploading 1 of 1")

	f.alice.ok("consort job rm --yes $(consort -q job submit --like " + job.ID + " --wait)")
	archive := coordtest.Form(job.URL+"/destruction", "DESTRUCTION", time.Now().UTC().Add(2*time.Second).Format(time.RFC3339))
	archive.Token = coordtest.Alice
	f.Do(archive)
	f.awaitUse("only the source counts", func(bytes int64) bool { return bytes > 0 && bytes < 10000 })
	f.alice.ok("consort definition show "+code+" --files kept; cat kept/source/probe.sh kept/folder.list", "my idea", " data\n")
	f.alice.want(1, "consort job submit "+code, "were deleted")
	f.alice.ok("consort job rm --yes " + job.ID)
	f.awaitUse("nothing counts", func(bytes int64) bool { return bytes == 0 })
}

func (f *federation) awaitUse(what string, isRight func(bytes int64) bool) {
	testenv.WaitFor(f.alice, what, func() bool {
		var account userapi.Account
		f.JSON(coordtest.Alice, "/account", &account)
		return isRight(account.UsedBytes)
	})
}

func TestOnlySignedRowsAndOwnFiles(t *testing.T) {
	f := newFederation(t)
	f.allow("--scripts --key " + f.alice.ok("echo private >data; consort key"))
	f.alice.until("consort run --dry-run true")
	f.alice.want(1, "consort run --name s --each n=1,2 test {n} = 1")
	f.alice.want(1, "consort sweep retry s -p n=3", "has signed")
	f.alice.want(3, "consort sweep retry s -p resource_memory=1GiB --wait", "1 failed")

	var sweep userapi.Sweep
	f.JSON(coordtest.Alice, "/sweeps/s", &sweep)
	draft := f.alice.ok("consort -q job submit --draft -p n=1 " + sweep.Definition + "@1")
	change := coordtest.Form(f.View(draft).URL+"/parameters", "n", "3")
	if change.Token = coordtest.Alice; !strings.Contains(f.Do(change).Text(), "has signed") {
		t.Error("a draft got another value, want a refusal")
	}

	f.alice.ok("consort definition show --files ~/copy " + sweep.Definition)
	copied, err := definition.Load(os.DirFS(f.alice.home), "copy")
	bob, clientErr := userapi.New(userapi.Config{Server: f.URL, Token: coordtest.Bob})
	if err != nil || clientErr != nil {
		t.Fatal(err, clientErr)
	}
	defer bob.Close()
	if _, err := bob.UploadScript(t.Context(), copied); err == nil || !strings.Contains(err.Error(), `"data" was not uploaded`) {
		t.Errorf("a script with the hash of another user's file gives %v, want a refusal", err)
	}
	f.operator.want(1, "consort definition publish "+f.alice.home+"/copy", "cannot be published")
}

func TestTrustedAuthor(t *testing.T) {
	f := newFederation(t)
	f.operator.ok("consort user set alice --role author")
	f.allow("'*' --key " + f.alice.ok("consort key"))
	const publish = `printf '%s\n' 'format = 2' 'name = "mine"' "version = '$v'" 'title = "Mine"' \
		'run.command = ["touch", "out"]' 'output = [{ name = "out", main = true, file = "out" }]' >definition.toml
		consort definition publish . `
	f.alice.ok("v=1; " + publish)
	f.bob.ok("consort job submit mine --wait")
	f.alice.ok("v=2; "+publish+"--when-allowed", "can run it: rome")
	f.bob.ok("consort job submit mine@2 --wait")
	f.operator.ok("v=3; "+publish, "wait until a site allows it")
	f.alice.want(125, "consort run --dry-run true", "does not allow this user's scripts")
}
