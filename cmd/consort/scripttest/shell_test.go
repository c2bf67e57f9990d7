package scripttest

import (
	"strings"
	"sync"
	"testing"

	"consort/shared/testenv"
)

const (
	shellFiles = `find ~/.consort/*/*/state/shells -mindepth 2 -type f ! -name rows ! -name note`
	noShells   = `[ -z "$(find ~/.consort/*/*/state/shells/ -mindepth 1 -type d)" ]`
)

// TestShellEnvironment submits on the cluster, from a shell that differs from a login.
func TestShellEnvironment(t *testing.T) {
	needHabitCluster(t)
	t.Parallel()
	c := newHabitCluster(t, nil)
	c.ada.ok("/usr/bin/python3 -m venv --without-pip ~/venv")

	var running sync.WaitGroup
	for name, way := range map[string]struct{ header, submit, want string }{
		"all":      {"", "submit --wait job", "venv quiet 3.1 42"},
		"named":    {"#SBATCH --export=ALL,SEED,B=2", "submit --wait job", "venv quiet 3.1 42"},
		"list":     {"", "submit --wait --export=PATH,ODD,SEED job", "venv"},
		"none":     {"#SBATCH --export=NONE", "submit --wait job", "usr"},
		"variable": {"#SBATCH --export=NONE", "SBATCH_EXPORT=SEED submit --wait job", " 42"},
	} {
		text := "#!/bin/bash\n" + way.header + "\n# submit: " + changedShell + way.submit + "\n# want: " + way.want + showsShell
		running.Go(func() { c.compareHabit(t, habit{"shell-" + name, text}, []string{onCluster}) })
	}
	running.Wait()
	c.ada.until(noShells)

	t.Run("privacy", c.keepsShellPrivate)
	t.Run("retries", c.retriesWithShell)
	t.Run("missing file", c.failsWithoutShell)
	t.Run("no submission", c.leavesNoShell)
	t.Run("no retry", c.deletesUnusableShells)
	t.Run("retry up the chain", c.keepsShellForChain)
	t.Run("elsewhere", c.usesLoginElsewhere)
}

const changedShell = `. ~/venv/bin/activate; . /usr/share/modules/init/bash; module load solver; unset COLOUR; ` +
	`greet() { echo quiet; }; export -f greet; export SEED=42 ODD=$'a\n\xff "b\'' dir=mine DISPLAY=:7; umask 077; ulimit -Sn 800; `

const showsShell = `
"${SLURM_CONF%/*}/record"
exec 2>/dev/null # messages have the path of the script
echo "$(basename "$(python3 -c 'import sys; print(sys.prefix)')") $(greet) $SOLVER_VERSION $SEED"
printf %s "$ODD" | od -c
module unload solver; echo "${SOLVER_VERSION-unloaded}"
`

func (c *cluster) keepsShellPrivate(t *testing.T) {
	ada := c.ada.in(t)
	job := ada.ok(`mkdir ~/private; cd ~/private
		export NAMED=Betelgeuse UNNAMED=Aldebaran KEY=Fomalhaut
		consort sbatch --parsable --export=ALL,NAMED --secret KEY -J private --hold --wrap 'echo $NAMED $UNNAMED $KEY $CONSORT_TOKEN. >seen' 2>said`)
	ada.ok("cat ~/private/said", "!Warning", "!stored")
	ada.ok(`f=$(`+shellFiles+`); stat -c %a $f ${f%/*} ${f%/*/*}; tr '\0' '\n' <$f`,
		"600\n700\n700\n", "Aldebaran", "!Fomalhaut", "!CONSORT_")

	// This covers the journal, the wrapper and the definition that the server has sent.
	ada.ok("grep -rlE 'Betelgeuse|Aldebaran' ~/.consort | grep -vc /state/shells/ | grep -x 0")
	ada.ok("scontrol release $(squeue -hn private -o %i); consort run --attach "+job+"; cat ~/private/seen",
		"Betelgeuse Aldebaran Fomalhaut .")
	ada.ok("consort job get -o json "+job+"; consort prov show -o json "+job, "the submitting shell", "!Betelgeuse", "!Aldebaran")
	ada.until(noShells)

	ada.want(3, "cd ~/private; consort sbatch --wait --export=ALL,CONSORT_TOKEN --wrap 'exit 3'", "not passed to the job")
	ada.until(noShells)
}

func (c *cluster) retriesWithShell(t *testing.T) {
	ada := c.ada.in(t)
	const submit = `consort sbatch --wait --name retried --array=1-2 --export=ALL,SEED job`
	in := func(variables string) string { return "cd ~/retried; export " + variables + "; " }
	ada.ok(`mkdir ~/retried; printf '#!/bin/sh\necho $STAR >>task$SLURM_ARRAY_TASK_ID; [ $SLURM_ARRAY_TASK_ID = 1 -o -e fixed ]' >~/retried/job`)

	ada.want(1, in("SEED=1 STAR=Vega")+submit)
	ada.ok(in("STAR=Deneb") + "! consort sweep retry retried --wait")
	ada.want(1, in("SEED=2 STAR=Deneb")+submit, "has changed: the variables from your shell\n")
	ada.want(1, in("SEED=1 STAR=Altair")+submit)
	ada.ok(in("STAR=Deneb")+"touch fixed; consort sweep retry retried --wait; echo $(cat task1) / $(cat task2)",
		"Vega / Vega Vega Altair Altair")
	ada.until(noShells)

	ada.ok(in("SEED=1 STAR=Rigel") + submit + "; " + noShells)
	ada.ok(in("SEED=2 STAR=Mira")+"rm fixed; ! consort sbatch --again"+strings.TrimPrefix(submit, "consort sbatch")+"; cat task1", "Vega\nMira")
	ada.ok("! " + noShells + " || exit 1; consort sweep rm retried; " + noShells)
}

func (c *cluster) failsWithoutShell(t *testing.T) {
	ada := c.ada.in(t)
	const submit = `cd ~/lost; consort sbatch --wait --name lost --array=1 --wrap 'echo ran >>runs; test -e fixed'`
	ada.want(1, "mkdir ~/lost; "+submit)
	ada.ok("rm $("+shellFiles+"); ! consort sweep retry lost --wait; consort sweep get lost; consort run --attach lost || true",
		"the environment of your shell is missing", "Repeat your consort sbatch command")
	ada.ok("touch ~/lost/fixed; "+submit+"; wc -l runs", "2 runs")
	ada.until(noShells)
}

func (c *cluster) leavesNoShell(t *testing.T) {
	ada := c.ada.in(t)
	ada.ok("consort sbatch --test-only --wrap true; consort sbatch --test-only -a 1-2 --wrap true; " + noShells)
	ada.want(1, "consort sbatch --after afterok:j0000000000000000000000000 --wrap true")
	ada.ok(noShells)
	ada.want(1, "consort sbatch -p none --wrap true", "nvalid partition")
	ada.until(noShells)
}

// failing waits until the job with the id in a shell variable is in ERROR.
func failing(variable string) string {
	return `until consort job get -o json $` + variable + ` | grep -q '"phase": *"ERROR"'; do sleep 0.2; done; `
}

func (c *cluster) deletesUnusableShells(t *testing.T) {
	ada := c.ada.in(t)
	const (
		start = `mkdir -p ~/unusable; cd ~/unusable; s() { consort sbatch --parsable "$@"; }; `
		later = "consort sbatch --wait --wrap true"
	)
	ada.ok(start + `a=$(s --hold --wrap true); b=$(s -d afterok:$a --wrap true); consort job abort $a; ` +
		failing("b") + `c=$(s -d afterok:$b --wrap true); ` + failing("c") + later)
	ada.until(noShells)
	ada.ok(start + `a=$(s --wait --wrap true); b=$(s -d afternotok:$a --wrap true); ` + failing("b") + later)
	ada.until(noShells)

	ada.ok(start+`a=$(s --hold --wrap true); b=$(s -d afterok:$a --wrap true); c=$(s -d afterok:$a --wrap true)
		count() { `+shellFiles+` | wc -l; }
		echo submitted $(count); consort job abort $b; echo aborted $(count); consort job rm $c; echo removed $(count)
		consort job rm $a`, "submitted 3", "aborted 2", "removed 1")
	ada.until(noShells)

	ada.want(1, start+"s --wait --name replaced --array=1 --wrap false")
	ada.ok(start + "s --wait --name replaced --array=1 --again --wrap true")
	ada.until(noShells)
}

func (c *cluster) keepsShellForChain(t *testing.T) {
	ada := c.ada.in(t)
	ada.ok(`mkdir ~/chain; cd ~/chain; s() { consort sbatch --parsable "$@"; }
		s --wait --name head --array=1 --wrap 'test -e fixed' || true
		b=$(s -d afterok:head --wrap true); c=$(STAR=Vega s -d afterok:$b --hold -J last --wrap 'echo $STAR >seen'); ` + failing("c") +
		`s --wait --wrap true; touch fixed; consort sweep retry head --wait; echo $c >old`)

	// The file also stays if the failed job is deleted while its new job waits.
	ada.until("consort job get -o json $(cat ~/chain/old) | grep -q replacedBy")
	ada.ok("consort job rm $(cat ~/chain/old)")
	ada.until("squeue -hn last -o %r | grep -q Held")
	ada.ok("! " + noShells + " || exit 1; scontrol release $(squeue -hn last -o %i)")
	ada.until("grep -x Vega ~/chain/seen")
	ada.until(noShells)
}

func (c *cluster) usesLoginElsewhere(t *testing.T) {
	const script = ` --wait -o /dev/null --wrap 'echo "$COLOUR ${SEED-unset}" >~/elsewhere'`
	const warning = "without these variables from your shell: SEED"
	c.laptop.in(t).ok("SEED=1 consort sbatch --chdir tycho:~"+script, warning)
	c.ada.in(t).ok("cat ~/elsewhere", "red unset")
}

func TestStoredArrayOfFourthRelease(t *testing.T) {
	testenv.Soak(t)
	needHabitCluster(t)
	c := newHabitCluster(t, nil)
	old := testenv.Release{Commit: "d4ded39b7c20150739fa8872242d8ff0a281735d"}.Programs(t).CopyTo(t, c.Dir+"/old")

	const (
		shell = "export SEED=1 STAR=Vega; "
		array = ` sbatch --wait --export=ALL,SEED --wrap 'echo "$SEED ${STAR-unset}" >seen; test -e fixed' --name earlier --array=1`
	)
	ada := c.ada.in(t)
	ada.want(1, shell+old.Consort+array)
	ada.ok(shell+"touch fixed; consort"+array+"; cat seen; rm seen; "+noShells,
		"1 unset", "from your shell: STAR", "stored unencrypted with the job: SEED")
	ada.ok(shell+"consort"+array+" --again; cat seen", "1 Vega", "!from your shell")
	ada.until(noShells)
}
