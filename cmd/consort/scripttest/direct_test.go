package scripttest

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"consort/shared/delivery"
	"consort/shared/testenv"
)

// comparison is work in the directory project/scripts, which is done once directly and once through "consort run".
type comparison struct {
	name    string
	before  string // shell commands that make the project
	script  string // the content of job.sh
	runs    string // shell commands in which $RUN precedes each job; default: one run of job.sh
	differs string // the paths below project/ that differ, after the downloads that Consort advises
}

const (
	inRepository = "git init -q ..; "
	frames       = `rm -rf out; mkdir out; for i in $(seq $1); do echo run$1 >out/frame$i.txt; done`
	store        = `rm -rf m.zarr; mkdir m.zarr; echo meta >m.zarr/.zarray; echo 7 >m.zarr/$1`
	twoRuns      = "$RUN sh job.sh 3; $RUN sh job.sh 2"
)

var comparisons = []comparison{
	{name: "above in a repository", before: inRepository, script: `cd ..; mkdir -p figures/empty; echo f >figures/f.txt`},
	{name: "above without a repository", script: `cd ..; mkdir results; echo 1 >results/chain.txt; echo 2 >../high`},
	{name: "names of the agent", before: inRepository, script: `for d in tmp home meta own work; do mkdir ../$d; echo >../$d/a; done`},
	{name: "above a named file", before: "echo 1 >../in", script: `cp $1 ../out; cp $1 ../../high`, runs: "$RUN sh job.sh ../in"},
	{name: "hidden and code", script: `mkdir .state; for i in $(seq 9); do echo $i | tee .state/$i >m$i.py; done`},
	{name: "failure", before: "echo 1 >a", script: `echo 2 >a; echo 3 >../b; exit 4`, runs: "$RUN sh job.sh || [ $? = 4 ]"},
	{name: "frames", script: frames, runs: twoRuns},
	{name: "ignored frames", before: inRepository + "echo out/ >.gitignore", script: frames, runs: twoRuns},
	{
		name: "make clean", before: inRepository + `printf '%s\n' m '*.o' obj >../.gitignore`,
		script: `[ $1 != clean ] || exec rm -r m m.o ../obj
			[ -e m ] || { mkdir -p ../obj/$1; echo $1 | tee m.o ../obj/$1/a >m; }; cat m >>said`,
		runs: "for goal in 1 clean 2; do $RUN sh job.sh $goal; done",
	},
	{
		name: "renamed outputs", before: "echo 1 >../in", script: "mkdir d; echo 1 >a; echo 2 >b; echo 3 >d/c",
		runs: `$RUN sh job.sh; $RUN sh -c 'mv a .a; mv b e; mv d b; mv e d' ../in`,
	},
	{name: "a plot each day", before: inRepository + "echo plots/ >.gitignore; mkdir plots", script: "echo >plots/$1", runs: twoRuns},
	{name: "store", script: store, runs: twoRuns},
	{name: "ignored store", before: inRepository + "echo '*.zarr' >.gitignore", script: store, runs: twoRuns},
	{name: "store outside the project", script: "cd ..; " + store, runs: `for n in 3 2; do
		$RUN sh job.sh $n 2>&1 | sed -n 's/.*Download them with: //p' | sh -e; done`},
	{
		name: "partly ignored table", script: "echo new >t/table.dat", runs: "[ -z \"$RUN\" ] || RUN=\"$RUN --no-ignored\"; $RUN sh job.sh",
		before: inRepository + "echo '*.f0' >.gitignore; mkdir t; echo old | tee t/table.{dat,info,f0}",
	},
	{name: "back into its directory", script: "mkdir -p ../scripts .consort; echo 1 | tee ../scripts/a .consort/b"},
	{name: "dots in a command", runs: `$RUN sh -c 'echo 1 > ../a; echo 2 > ../../b'`},
	{name: "journal of a database", before: "echo 1 | tee r.db{,-wal,-shm}", script: "echo 2 >r.db; rm r.db-wal"},
	{name: "named database", before: "echo 1 | tee ../r.db{,-wal}", script: "cat $1* >rows", runs: "$RUN sh job.sh ../r.db"},
	{
		name: "linked subtable", script: "mkdir -p t/S/A; echo 1 | tee t/table.dat t/table.info >t/S/A/f; ln -s S/A t/A",
		runs: "$RUN sh job.sh; cp t/A/f read; rm -r t/A",
	},
	{name: "unreadable", script: "mkdir d; echo 1 >d/a; chmod 0 d/a d", runs: "$RUN sh job.sh; chmod -R u+rwX d"},
	{name: "quiet", before: "echo >b", script: "mv b ..", runs: "${RUN:+$RUN -q} sh job.sh"},
	{name: "store that grows", before: "mkdir -p m.zarr/e; echo >m.zarr/.zgroup", script: "echo >m.zarr/$1", runs: twoRuns},
	{
		name: "order by time", runs: twoRuns,
		script: `[ ! -e chk_8 ] || { ls -t chk_* values.json >order; exit; }
			i=0; for f in chk_8 values.json chk_9 chk_10; do i=$((i + 1)); echo {} >$f; touch -d 200$i-01-01 $f; done`,
	},
	{
		name: "project around", before: inRepository + "mkdir -p ../data ../fig/png; echo 1 >../data/a; git add ..",
		script: `cd ..; cat data/a scripts/job.sh ../project/data/a >fig/png/f; echo 2 >>data/a; echo 3 >scripts/b`, runs: twoRuns,
	},
	{
		name: "deep in the project", before: inRepository + "mkdir -p a/b; echo 1 | tee a/named ../top; git add ..; cd a/b",
		runs: `$RUN sh -c 'cat $0 ../../../top ../../job.sh | tee here ../../../new' ../named`,
	},
	{
		name: "ignored steps", before: inRepository + "echo out/ >../.gitignore; mkdir -p {.,..}/out/logs",
		script: `echo $1 | tee -a out/logs/a >>../out/logs/b; cat out/*/* ../out/*/* >all`, runs: twoRuns,
	},
	{
		name: "built program", before: inRepository + "echo m >.gitignore", runs: twoRuns + "; $RUN sh -c './m >said'",
		script: `printf '#!/bin/sh\necho %s\n' $1 >m; chmod +x m`,
	},
	{name: "link to a directory", script: `mkdir a; echo 1 >a/b; ln -s a latest`, differs: "scripts/latest"},
}

// TestSameTreeAsDirectly checks that "consort run" leaves the files of a direct run, and names each difference.
func TestSameTreeAsDirectly(t *testing.T) {
	testenv.Need(t, "git")
	u := atDev(t)
	for _, c := range comparisons {
		t.Run(c.name, func(t *testing.T) { c.check(t, *u) })
	}
}

// TestSameDatasetsAsDirectly has the real libraries write and read their formats.
func TestSameDatasetsAsDirectly(t *testing.T) {
	testenv.Soak(t)
	testenv.Need(t, "git")
	if exec.Command("/usr/bin/python3", "-c", "import zarr, casacore.images as i; i.image('', shape=[2, 2])").Run() != nil {
		testenv.Skip(t, "needs python3-zarr, python3-casacore and casacore-data-observatories")
	}
	u := atDev(t)
	const script = `/usr/bin/python3 - "$@" <<-'END'
		import sys, zarr
		from casacore import images, tables
		if sys.argv[1] == "read":
		    image = images.image("sky.im")
		    print(zarr.open("m.zarr", "r")[:], tables.table("a.ms/ANTENNA", ack=False).nrows(), image.getdata().sum())
		    sys.exit()
		n = int(sys.argv[1])
		zarr.open("m.zarr", "w", shape=4, chunks=1, dtype="i4")[n] = 7
		tables.default_ms("a.ms").close()
		tables.table("a.ms/ANTENNA", readonly=False).addrows(n)
		image = images.image("sky.im", shape=[n, n], maskname=f"mask{n}")
		image.putdata(image.getdata() * 0 + 1)
	END`
	// The tables have times and process ids, so their values and their lists of files are compared.
	const runs = twoRuns + "; find a.ms sky.im | sort >list; sh job.sh read >values; rm -r a.ms sky.im"
	for name, before := range map[string]string{"uploaded": "", "ignored": inRepository + `printf '*.%s\n' zarr ms im >.gitignore`} {
		t.Run(name, func(t *testing.T) { comparison{before: before, script: script, runs: runs}.check(t, *u) })
	}
}

var advised = regexp.MustCompile(`(?m)Download them with: (consort run .*)$`)

// withoutLosses defines a "consort run" that succeeds if outputs are missing, because the comparison finds those.
const withoutLosses = `run() { consort run "$@" || { status=$?; [ $status = 125 ] || return $status; }; }; `

func (c comparison) check(t *testing.T, u user) {
	u.T = t
	play := func(run string) (map[string]string, string) {
		top := t.TempDir()
		u.env = append(slices.Clip(u.env), "RUN="+run, "SCRIPT="+c.script, "DIR="+top+"/project/scripts")
		said := u.ok(withoutLosses + `mkdir -p "$DIR"; cd "$DIR"; echo "$SCRIPT" >job.sh; ` + c.before + "\n" + cmp.Or(c.runs, "$RUN sh job.sh"))
		for _, m := range advised.FindAllStringSubmatch(said, -1) {
			u.ok(m[1]+" || [ $? != 125 ]", "!Not downloaded")
		}
		return treeOf(t, top), said
	}
	direct, _ := play("")
	through, said := play("run")

	all := maps.Clone(direct)
	maps.Copy(all, through)
	var differs []string
	for _, p := range slices.Sorted(maps.Keys(all)) {
		if direct[p] == through[p] {
			continue
		}
		t.Logf("%s is %q after the direct run, and %q after consort run", p, direct[p], through[p])
		differs = append(differs, strings.TrimPrefix(p, "project/"))
		if !regexp.MustCompile(`(?m)^Warning: .*` + regexp.QuoteMeta(path.Base(p))).MatchString(said) {
			t.Errorf("%s differs, want a warning that names it", p)
		}
	}
	if got := strings.Join(differs, " "); got != c.differs {
		t.Errorf("the trees differ in %q, want %q", got, c.differs)
	}
}

// treeOf returns the type and the content of everything below a directory, except backups and the files of git.
func treeOf(t *testing.T, dir string) map[string]string {
	tree := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(p string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.Name() == ".git" || e.Name() == delivery.ReplacedDir {
			return fs.SkipDir
		}
		var content []byte
		if e.Type().IsRegular() {
			content, err = os.ReadFile(path.Join(dir, p))
		}
		tree[p] = e.Type().String()[:1] + string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tree
}
