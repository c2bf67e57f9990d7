package scripttest

import (
	"context"
	"testing"

	"consort/coordinator/coordtest"
)

// atOwnDev returns a user whose machine is the personal site local.dev.
func atOwnDev(t *testing.T) *user {
	t.Parallel()
	u := newUser(t, "SHELL=/bin/bash")
	u.ok(`echo 'echo Welcome; . ~/.bashrc' >~/.profile
		echo '[ -n "$PS1" ] || return; export COLOUR=red; umask 027; ulimit -Ss 20000
		(setsid tail -f /dev/null >/dev/null 2>&1 & echo $! >>~/daemons); greet() { echo hello; }; export -f greet' >~/.bashrc`)
	if _, err := u.serve("consort dev --batch local --http 127.0.0.1:0 2>~/dev.log").ReadString('\n'); err != nil {
		t.Fatalf("consort dev has not started: %v\n%s", err, u.ok("cat ~/dev.log"))
	}
	u.until("consort site ls | grep -q online")
	return u
}

func TestLoginEnvironment(t *testing.T) {
	u := atOwnDev(t)
	u.ok("cat ~/dev.log", "ssh -N -L ", "!"+u.ok("cat ~/.local/state/consort/dev-local/token"))
	u.ok(`! HOME=$PWD consort --server $(grep -om1 'http://[0-9.:]*' ~/dev.log) site ls`, "!local.dev")

	const run = `consort run -o json --reuse bash -c 'echo $(greet) $COLOUR $(umask) $HOME ${TZ-none} | tee -a ~/runs'`
	u.ok(run+"; "+run+"; [ $(wc -l <~/runs) = 2 ]", "hello red 0027 "+u.home+" none", "!Welcome",
		"used at its site: its owner's home folder", "!Warning")
	u.until("! for p in $(cat ~/daemons); do cat /proc/$p/cmdline; done | grep -qa tail")
	u.ok(`printf '#!/bin/bash\n#SBATCH --export=NONE\necho ${COLOUR-plain}' >job; consort run job`, "plain")
	u.ok(`j=$(consort run --detach bash -c 'ulimit -s'); consort run --attach $j; consort prov show $j`, "20000", "used at its site")
	u.want(125, "cp job ~; consort run env A=1 bash local:~/job", "the #SBATCH lines in")
	u.ok(`printf '#!/bin/sh\n#SBATCH -o %s/log%%a\necho $SLURM_ARRAY_TASK_ID' ~ >job
		consort run --name a --each i=1,2 env SLURM_ARRAY_TASK_ID={i} sh job; [ ! -L ~/log1 ]; grep . ~/log?`, "log1:1", "log2:2")
	u.want(125, "consort run --name b --each i=1,2 job {i}", "all rows would write to the same file")
	u.want(125, "consort run --conda nothing true", "no conda environment nothing")
	u.want(125, "consort run --partition gpu true", "does not support partitions")
	u.want(125, "consort run --site rome --module gcc true", "--site does not name one")
	u.want(125, "consort run -d tycho:/tmp true", "no personal site tycho")
}

func TestFilesInPlace(t *testing.T) {
	u := atOwnDev(t)
	u.ok(`mkdir ~/raw ~/made; echo 1 >~/raw/a.txt; echo 22 >"$HOME/raw/b c.txt"; touch ~/raw/.hidden.txt
		touch -d 2020-02-02T00:00Z ~/raw/*; echo 'cp "$1" "copy$(cat "$1")"; cp "$1" "$2"; echo >>~/runs' >copy.sh`)
	u.ok("consort run -o json cat 'local:~/raw/*.txt'", "1\n22\n", "2 files, 5 bytes, modified 2020-02-02T00:00:00Z")
	u.want(125, "consort run cat 'local:~/raw/*.fits'", "nothing at local.dev matches")

	const sweep = ` --name all -d local:~/out --each f="local:$HOME/raw/*.txt" copy.sh {f} local:~/made`
	runs := func(want string) { u.Helper(); u.ok("echo $(wc -l <~/runs) runs", want+" runs") }
	u.ok("consort run"+sweep+"; consort run"+sweep+"; cat ~/out/a/copy1 ~/out/b_c/copy22; find all", "!copy1")
	runs("2")
	u.want(125, "echo 3 >~/raw/a.txt; consort run"+sweep, "raw/a.txt", "1 row again", "!b c.txt")
	u.ok("consort run --only-failed" + sweep)
	runs("2")
	u.ok("echo 4 >~/raw/d.txt; consort run --replace"+sweep+"; consort run"+sweep+"; ls ~/out/*", "copy3", "copy4", "!copy1")
	runs("4")
	u.want(125, "rm -r ~/out/d; consort run"+sweep, "~/out/d/", "1 row again")
	u.ok("rm ~/raw/d.txt; consort run --only-failed" + sweep)
	u.want(125, "consort run ls sweep:all/files", "their files are still at local.dev")
	u.want(125, "consort run --name other -d local:~/out --each n=a echo {n}", "no results of this sweep")

	u.want(3, "consort run -d local:~/one sh -c 'mkdir -p a/empty; echo x >a/b; exit 3'")
	u.ok("ls ~/one/a/b ~/one/a/empty; [ ! -e a ]")
	u.ok("consort run -d local:~/one/a touch b; grep . ~/one/a/.consort-replaced/*/b", "replaced existing files", "\nx")
	u.want(125, "consort run -d local:out true", "must begin with /")
	u.want(125, "consort run -d local:~/raw/a.txt true", "the outputs cannot be written to")
	u.ok(`printf 'f,n\nlocal:~/raw/a.txt,1\n' >~/rows.csv; consort run --name rows --rows ~/rows.csv cp {f} x; cat rows/a/x`, "\n3")
	u.want(125, "rm -r ~/.config/consort/keys; consort run cat 'local:~/raw/*'", "lacks the key")
}

// TestChangeInPlace has rows that write into the folder that they read, through a link.
func TestChangeInPlace(t *testing.T) {
	u := atOwnDev(t)
	const sweep = ` --name n --each f='local:~/n/*' --each x=1.50 sh -c 'cat $0/link/raw >out; date >$0/log' {f} {x}`
	u.ok("mkdir -p ~/n/{a,b/link} ~/real; ln -s ~/real ~/n/a/link; ln -s . ~/real/self; echo old | tee ~/n/{a,b}/link/raw")
	u.ok("consort run"+sweep+"; consort run --replace"+sweep, "No change was found", "!not compared")
	u.want(125, "echo new >~/real/raw; consort run"+sweep, "1 row again")
	u.ok("consort run --replace"+sweep+"; cat n/*/out", "new\nold")
	u.ok("touch ~/then; consort run --again" + sweep + "; [ ~/n/b/log -nt ~/then ]")
	u.ok("rm -r ~/n/b; consort run"+sweep, "not compared with the versions that the rows have used: b")

	const refine = "consort run --name r --each x=$X sh -c 'cat $0 >out' 'local:~/real/raw' {x}"
	u.ok("X=1; " + refine)
	u.want(125, "echo newer >~/real/raw; X=1,1.5; "+refine, "have changed since", "real/raw")
}

func TestJobScriptAtSharedSite(t *testing.T) {
	u := atDev(t)
	script := func(lines string) string {
		return `printf '%b\n' '#!/bin/sh' '` + lines + `' 'echo $CONSORT_MEMORY_MB; echo oh >&2' >job; consort run `
	}
	u.ok(script(`#SBATCH -t 3 --mem=300 -J me\n#SBATCH -o %x.out -e %x.err --no-requeue`)+"job; grep . me.*",
		"time limit of 3", "me.out:300", "me.err:oh")
	u.ok(script(`#SBATCH -t 3 --mem=300`)+"--memory 100MiB --duration 7m job", "time limit of 7", "\n100")
	u.ok(script(`#SBATCH -o me.out\necho new; cp me.out seen; echo more >>me.out; exit`)+"job; grep . seen me.out",
		"seen:new", "me.out:more", "!:300")
	u.want(125, script("#SBATCH -p gpu")+"job", "line 2: #SBATCH --partition=gpu: this option works only at your own site", "!Uploading")
	u.want(125, "consort run --conda astro true", "consort site connect")
}

// TestPastedSite runs the lines of "site add --personal".
func TestPastedSite(t *testing.T) {
	t.Parallel()
	node := coordtest.New(t)
	u := newUser(t, "CONSORT_SERVER="+node.URL, "CONSORT_TOKEN="+coordtest.Alice, "CONSORT_SPEED=10")
	t.Cleanup(func() { _ = u.command(context.Background(), stopAgents).Run() })
	u.ok(`echo "$(consort site add --personal desk) --batch local --restart none" >~/lines
		eval "$(head -1 ~/lines) cp $(which consort-agent) ."`)
	u.want(1, `sed 's|--server [^ ]*|--server https://`+node.Addresses().HTTP+`|' ~/lines | bash`, "cannot reach the server")
	u.ok("bash ~/lines", "desk.alice has started")
	u.ok("bash ~/lines", "is already running")
	u.want(3, "cd ~/.consort/*/*; ./consort-agent run")

	u.ok("consort --token " + coordtest.Operator + " user set alice --max-size 1MB")
	said := u.want(125, "consort run sh -c 'echo begun; head -c 2000000 /dev/urandom >large'", "begun", "exceed your storage limit of 1")
	kept, job := u.keptFolder(said)
	u.until("ls ~/.consort/*/*/*/jobs/" + job + "-1/own/kept")
	u.ok(stopAgents+"; bash ~/lines", "has started")
	u.ok("consort run -d desk:~/out sh -c 'head -c 2000000 /dev/urandom >large'; ls ~/out/large")
	u.ok("wc -c "+kept+"/large; consort job rm --yes "+job, "2000000")
	u.until("! ls -d ~/.consort/*/*/*/jobs/j0*")
	u.ok(stopAgents+"; consort run --detach cat desk:~/lines", "start its agent again with: consort site connect desk")
}
