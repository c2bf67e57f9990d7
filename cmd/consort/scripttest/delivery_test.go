package scripttest

import (
	"net/http"
	"regexp"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

func TestOnlyCopiesStay(t *testing.T) {
	u := atDev(t)
	u.want(125, `seq 1000 >catalogue; consort run --duration 2s sh -c 'exec sleep 600 >catalogue'`, "previous versions")
	u.ok("[ ! -s catalogue ]; wc -l .consort-replaced/*/catalogue", "1000 ")

	u.ok(`consort run --name grid --each a=1,2,3 sh -c 'echo good $0 >chain' {a}; consort sweep rm grid`)
	u.ok(`consort run --name grid --each a=1,2 touch plot{a}`, "were moved to", "not results of this sweep: grid/3\n")
	u.want(1, `consort run --replace --name grid --each a=1,2 touch /no/plot{a}`, "were moved to")
	u.ok("cat grid/.consort-replaced/*/{1,2}/chain grid/.consort-replaced/*/2/plot2; ls grid/{1,2}", "good 1\ngood 2", "!plot")

	job := u.ok(`echo old | tee a b >c; consort run -q --detach --without '[abc]' sh -c 'echo new | tee a b c'`)
	u.want(137, "CONSORT_FAILPOINT=delivery-after-file consort run --attach "+job+"; exit")
	u.ok("consort run --dry-run true", "Get the others with: consort run --attach "+job)
	u.ok("consort run --attach "+job+"; cat a b c .consort-replaced/"+job+"/*; ls -A", "new\nnew\nnew\nold\nold\nold", "!.part", "!lock")

	u.want(125, "consort run sh -c 'echo log; sleep 600' >/dev/full", "no space left", "--attach", "!same command")
	u.ok("consort job abort $(consort job ls | grep -E 'EXECUTING|QUEUED' | cut -d' ' -f1)")
}

func TestRoutineBackups(t *testing.T) {
	u := atDev(t)
	u.ok("echo mine >chain; consort run sh -c 'echo 1 >chain'", "previous versions")
	u.ok("for n in 2 3 4; do consort run sh -c \"echo $n >chain\"; done", "!previous versions")
	u.ok("cat .consort-replaced/*/chain | xargs", "mine 3")

	u.writeArray("date +%N >out$i")
	u.ok("consort run job; consort run job", "!previous versions")

	u.writeArray("[ $i != 0 -o ! -e " + u.home + "/outage ] && echo task >late$i")
	u.want(1, "touch ~/outage; consort run --name fill job")
	u.ok("rm ~/outage; consort run sh -c 'echo unseen >late0'; consort run --name fill job", "previous versions")
	u.ok("consort run sh -c 'echo >>late0'; grep -r unseen .")
}

func TestFilesInUnusualPlaces(t *testing.T) {
	u := atDev(t)
	first := u.ok("consort run -q --detach sh -c 'echo 1 | tee a b'")
	u.ok("consort run sh -c 'cp $1/a $1/a.crop; sed -i s/1/5/ $1/b' - consort:"+first+"/files",
		"Downloaded: consort-inputs/earlier_1/files/a.crop, consort-inputs/earlier_1/files/b\n", "!Warning")
	u.ok("consort run cat consort:"+first+"/files/b", "\n1", "!Downloaded")

	u.ok(`consort run sh -c 'touch $(basename $PWD).fits'`, "differs from the name of your directory")
}

func TestTemporaryHome(t *testing.T) {
	f := newFederation(t)
	f.allow("--scripts --key " + f.alice.ok("consort key"))
	f.alice.until("consort run --dry-run true")
	f.alice.ok(`consort run sh -c 'mkdir -p ~/.astropy/cache ~/.config/x; echo >~/.astropy/cache/a; echo >$TMPDIR/a'`, "!Warning")

	job := f.alice.ok(`consort run -q --detach sh -c 'mkdir ~/fits; echo key$((6*7)) | tee ~/.netrc >~/fits/n$((6*7)); echo >a'`)
	f.alice.ok("consort run --attach "+job, "~/fits/n42, ~/.netrc", "consort job home "+job)
	f.alice.ok("consort job home "+job+"; cat home-*/{.netrc,fits/n42}; consort prov verify "+job, "key42\nkey42", "!%!")
	f.alice.ok(tried("consort run find ."), "can contain credentials", "!n42")

	var view userapi.Job
	f.JSON(coordtest.Alice, "/jobs/"+job, &view)
	secrets := []string{"!key42", "!n42", "!" + view.Home.SHA256}
	f.alice.ok("consort job share " + job + " --user bob")
	for _, other := range []*user{f.bob, f.operator} {
		other.ok("consort job get -o json "+job+"; consort prov export "+job+"; consort job results get "+job+"; grep -r '' .", secrets...)
		other.want(1, "consort job home "+job, "no saved home directory")
	}
	for _, token := range []string{coordtest.Bob, coordtest.Operator} {
		if got := f.Do(coordtest.Request{Path: "/api/v1/jobs/" + job + "/home", Token: token}).Status; got != http.StatusNotFound {
			t.Errorf("another user gets the home directory with status %d, want 404", got)
		}
	}

	f.alice.ok("consort job rm --yes $(consort job ls | grep -o '^j0[0-9a-z]*')")
	f.awaitUse("nothing counts", func(bytes int64) bool { return bytes == 0 })
}

var keptIn = regexp.MustCompile(`copy them from (\S+/(j0[0-9a-z]+)-1/\S+)`)

// keptFolder returns the folder and the job that a command has named.
func (u *user) keptFolder(said string) (dir, job string) {
	u.Helper()
	m := keptIn.FindStringSubmatch(said)
	if m == nil {
		u.Fatal("want the folder with the undelivered files in that output")
	}
	return m[1], m[2]
}

func TestDeliveryAtSite(t *testing.T) {
	u := atOwnDev(t)
	u.ok("echo '" + store + "; " + frames + "; echo >../up; touch -d 2001-01-01 out/frame2.txt' >job.sh")
	u.ok("consort run -d local:~/z job.sh 3", `"outside/up"`)
	u.ok("consort run -d local:~/z job.sh 2", `neither received nor wrote them: "out/frame3.txt"`, ".consort-replaced")
	u.ok("cd ~/z; [ out/frame2.txt -ot out/frame1.txt ]; ls -A m.zarr | xargs; ls -A .consort-replaced/*/m.zarr | xargs",
		".zarray 2\n.zarray 3")
}

// survivesNodeFailure sets the node of a running script down.
func (c *cluster) survivesNodeFailure(u, ada *user) {
	job := u.ok(`mkdir -p down/s; cd down/s; echo 0 | tee step >../sum; echo 5 >../term; git init -q ..; git add ..
		consort run -q --detach --memory 200MiB sh -c 'echo $(($(cat ../sum) + $(cat ../term))) >../sum
		echo $(($(cat step) + 1)) >step; [ ! -e snapshot ] || exit 0
		echo first >snapshot; echo $SLURMD_NODENAME >~/node; sleep 600'`)
	ada.until("[ -s ~/node ]")
	node := "nodename=" + ada.ok("cat ~/node")
	c.Run("scontrol", "update", node, "state=down", "reason=test")

	said := u.ok("cd down/s; consort run --attach "+job+"; cat ../sum step snapshot .consort-replaced/*/step",
		"was interrupted", "10\n2\nfirst\n0")
	c.Run("sh", "-c", "scontrol update $0 state=resume || true", node) // it may have returned by itself
	dir, _ := u.keptFolder(said)
	ada.ok("cat "+dir+"/{step,snapshot}", "1\nfirst")
}
