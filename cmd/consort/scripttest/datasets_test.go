package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

// writeArray writes the file job: an array of three tasks, each with its number in $i.
func (u *user) writeArray(commands string) {
	u.Helper()
	u.ok("cat >job <<'END'\n#!/bin/sh\n#SBATCH -t 5 --array=0-2\ni=$SLURM_ARRAY_TASK_ID\n" + commands + "\nEND")
}

// wantStore compares all files below a directory, which are written as PATH:CONTENT.
func (u *user) wantStore(dir, want string) {
	u.Helper()
	if got := u.ok("cd " + dir + "; grep -r '' | LC_ALL=C sort | xargs"); got != want {
		u.Errorf("%s has %q, want %q", dir, got, want)
	}
}

// TestArrayFillsStore lets each task write, change or remove its own chunks of one store.
func TestArrayFillsStore(t *testing.T) {
	u := atDev(t)
	const want = ".zarray:meta 0:new 1:new 2:new kept:old new0:1 new1:1 new2:1"
	u.ok("mkdir z; echo meta >z/.zarray; echo old | tee z/{0,1,2,gone0,gone1,gone2,kept}")
	u.writeArray("echo new >z/$i; echo 1 >z/new$i; rm z/gone$i")
	u.ok("consort run --name fill job", "!Warning")
	u.wantStore("z", want)
	u.ok("consort run --attach fill", "!Downloaded", "!Warning")

	u.ok("rm -r z; consort run --attach fill", "!Warning")
	u.wantStore("z", want)
	u.ok("consort run --attach fill -d ../elsewhere", "!Warning")
	u.wantStore("../elsewhere/z", want)

	u.want(125, `consort run --array 0-1 sh -c 'echo task$SLURM_ARRAY_TASK_ID >z/0' z`, "different versions", "z/0")
}

// TestArrayFillsStoreAtSite replaces the store of an earlier run, and repeats one task with an edited script.
func TestArrayFillsStoreAtSite(t *testing.T) {
	u := atOwnDev(t)
	const fill = "echo new >z/$i; rm z/gone$i"
	u.ok("mkdir -p z ~/out/z; echo meta | tee {.,~/out}/z/.zarray; echo old | tee z/{0,1,2,gone0,gone1,gone2,kept} ~/out/z/stale")
	u.writeArray("[ $i != 1 ] || { echo bad >z/kept; exit 1; }; " + fill)
	u.want(1, "consort run --name fill -d local:~/out job")
	u.wantStore("~/out/z", ".zarray:meta 0:new 1:old 2:new gone1:old kept:old")
	u.ok("cat ~/out/.consort-replaced/*/z/stale", "old")

	u.writeArray(fill)
	u.ok("consort run --name fill --only-failed -d local:~/out job", "!of a store too")
	u.wantStore("~/out/z", ".zarray:meta 0:new 1:new 2:new kept:old")

	u.writeArray("echo again >z/$i")
	u.ok("consort run --name fill --again -d local:~/out job; consort run --name fill -d local:~/out job", "!of a store too", "!before")
	u.wantStore("~/out/z", ".zarray:meta 0:again 1:again 2:again gone0:old gone1:old gone2:old kept:old")

	u.writeArray("echo once >z/$i")
	u.ok("consort run --name fill --again --array 1 -d local:~/out job", "has completed before")
	u.wantStore("~/out/z", ".zarray:meta 0:again 1:once 2:again gone0:old gone1:old gone2:old kept:old")

	u.writeArray(":")
	u.ok("consort run --name fill --again --array 2 -d local:~/out job", "has completed before")

	u.writeArray("echo $i >z/0")
	for range 2 {
		u.want(125, "consort run --name clash -d local:~/out job", `different versions of "z/0"`)
	}
}

// TestStoreAfterOnlyFailed repeats one task with a project that already has the chunks of the other tasks.
func TestStoreAfterOnlyFailed(t *testing.T) {
	u := atDev(t)
	const want = ".zarray:meta 0:new 1:new 2:new more0:1 more1:1 more2:1"
	u.ok("mkdir z; echo meta >z/.zarray; echo old | tee z/{0,1,2}; echo bad >mode")
	u.writeArray("echo >log$i; [ $i$(cat mode) != 1bad ] || exit 1; echo new >z/$i; echo 1 >z/more$i")
	u.want(1, "consort run --name fill job")

	const quiet = "!several tasks"
	u.ok("rm log?; echo good >mode; consort run --name fill --only-failed job", quiet)
	u.wantStore("z", want)
	u.ok("rm log0; consort run --attach fill", quiet)
	u.wantStore("z", want)
	u.ok("rm -r z; consort run --attach fill", quiet)
	u.wantStore("z", want)
	u.ok("consort run --attach fill -d ../elsewhere", quiet)
	u.wantStore("../elsewhere/z", want)
}

// TestChunkWrittenWithSameContent has tasks that write what the store had when they started. That is still a change.
func TestChunkWrittenWithSameContent(t *testing.T) {
	u := atDev(t)
	const want = ".zarray:meta 0:good 1:good 2:good"
	u.ok("mkdir z; echo meta >z/.zarray; echo good | tee z/{0,1,2} " + u.home + "/outage")
	u.writeArray("echo broken >z/$i; [ $i = 1 -a -e " + u.home + "/outage ] && exit 1; echo good >z/$i")
	u.want(1, "consort run --name retried job")
	u.ok("rm ~/outage; consort sweep retry retried; consort run --attach retried")
	u.wantStore("z", want)

	u.writeArray("[ $i != 0 ] || { rm z/?; echo meta >z/.zarray; }; echo good >z/$i")
	u.ok("consort run --name recreated job")
	u.wantStore("z", want)
	u.ok("rm -r z; consort run --attach recreated")
	u.wantStore("z", want)
}

// TestTasksDisagreeAboutStore has arrays whose result depends on the order of their tasks.
func TestTasksDisagreeAboutStore(t *testing.T) {
	u := atDev(t)
	u.ok("mkdir z; echo int >z/.zarray; echo old >z/0")
	u.writeArray("[ $i != 0 ] || echo float >z/.zarray; cp z/.zarray z/$i")
	u.want(125, "consort run job", "may have wrong values", "or use --chdir): z/.zarray\n")

	u.writeArray("case $i in 0) rm z/0;; 1) echo half >>z/0;; esac")
	u.want(125, "consort run job", "only with --chdir): z/0\n")
}

// TestStoreEditedBeforeOnlyFailed downloads the older tasks again, whose copies have the store from before the edit.
func TestStoreEditedBeforeOnlyFailed(t *testing.T) {
	u := atDev(t)
	u.ok("mkdir z; echo int >z/.zarray; echo bad >z/.zattrs")
	u.writeArray("echo >log$i; [ $i$(cat z/.zattrs) != 1bad ] && cp z/.zarray z/$i")
	u.want(1, "consort run --name fill job")

	u.ok("echo float >z/.zarray; echo good >z/.zattrs; rm log?")
	u.want(125, "consort run --name fill --only-failed job", "may have wrong values")
	u.wantStore("z", ".zarray:float .zattrs:good 0:int 1:float 2:int")
}

// TestStoreKeepsWorkOfFailedJob repeats a task that finds its chunk done, and so returns no store.
func TestStoreKeepsWorkOfFailedJob(t *testing.T) {
	u := atDev(t)
	const want = ".zarray:meta 0:new 1:new 2:new"
	u.ok("mkdir z; echo meta >z/.zarray; echo old | tee z/gone{0,1,2} z/bad; echo bad >mode")
	u.writeArray("[ -e z/$i ] || { echo new >z/$i; rm z/gone$i; }; [ $i$(cat mode) != 1bad ] && echo >plot$i")
	u.want(1, "consort run --name fill job")

	u.ok("rm z/bad; echo good >mode; consort run --name fill --only-failed job", "!incomplete")
	u.wantStore("z", want)
	u.ok("rm plot0; consort run --attach fill", "!Warning")
	u.wantStore("z", want)
	u.want(125, "consort run --attach fill -d ../elsewhere", "store is incomplete", "../elsewhere/z/1")
}

func TestFetchStoreOfArray(t *testing.T) {
	u := atDev(t)
	u.ok("mkdir z; echo meta >z/.zarray; echo old | tee z/{0,1,2}")
	u.writeArray("mkdir ../y; echo meta >../y/.zarray; echo new | tee z/$i >../y/$i")
	u.want(125, "consort run --name fill job", "--fetch ../y")

	for _, pattern := range []string{"../y", "z/1", "'*'"} {
		u.ok("consort run --attach fill --fetch "+pattern, "!several tasks")
		u.wantStore("../y", ".zarray:meta 0:new 1:new 2:new")
		u.wantStore("z", ".zarray:meta 0:new 1:new 2:new")
	}
}

func TestStoreAfterAgain(t *testing.T) {
	u := atDev(t)
	u.ok("mkdir z; echo int >z/.zarray")
	u.writeArray("echo first >z/$i")
	u.ok("consort run --name fill -d ../out job; echo float >z/.zarray")

	u.writeArray("[ $i = 2 ] || echo second >z/$i")
	u.ok("consort run --name fill --again -d ../out job")
	u.wantStore("../out/z", ".zarray:float 0:second 1:second")
}

// TestTaskRemovesChunk has stores above the working directory, in which a task leaves no file of its own.
func TestTaskRemovesChunk(t *testing.T) {
	testenv.Need(t, "git")
	u := atDev(t)
	u.ok("git init -q ..; cd ..; mkdir -p z y/0; echo meta | tee z/zarr.json y/.zarray; echo old | tee {z,y/0}/{0,1}")
	u.writeArray("cd ..; case $i in 0) echo new | tee z/zarr.json z/0 y/0/0;; 1) rm z/1 y/0/1;; esac")
	u.ok("git add ../y ../z; consort run --name fill job; consort run --attach fill -d ~/elsewhere", "!several tasks")

	for _, top := range []string{"..", "~/elsewhere/outside"} {
		u.wantStore(top+"/z", "0:new zarr.json:new")
		u.wantStore(top+"/y", ".zarray:meta 0/0:new")
	}
}

// TestDatabaseLeftOpen has a job whose rows are only in the journal, while the user adds rows to the database here.
func TestDatabaseLeftOpen(t *testing.T) {
	testenv.Need(t, "python3")
	u := atDev(t)
	u.ok(`cat >db.py <<'END'
import os, sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.execute("pragma journal_mode=wal")
db.execute("create table if not exists t(name)")
for name in sys.argv[2:]:
    db.execute("insert into t values(?)", [name])
print("rows:", *[name for name, in db.execute("select name from t")], "end", flush=True)
if "job" in sys.argv or "open" in sys.argv:
    os._exit(0)
db.close()
END
		python3 db.py c.db old`)
	job := u.ok("consort run --detach sh -c 'python3 db.py c.db job' 2>/dev/null")
	u.ok("python3 db.py c.db mine; consort run --attach "+job, "previous versions were saved as")
	u.ok("python3 db.py c.db", "rows: old job end")
	u.ok("python3 db.py .consort-replaced/"+job+"/c.db", "rows: old mine end")

	job = u.ok("consort run --detach sh -c 'python3 db.py c.db job' 2>/dev/null")
	u.ok("python3 db.py c.db open; consort run --attach " + job)
	u.ok("python3 db.py c.db", "rows: old job job end")
	u.ok("python3 db.py .consort-replaced/"+job+"/c.db", "rows: old job open end")

	u.ok(`python3 -c 'import os, sqlite3
db = sqlite3.connect("c.db")
db.execute("select * from t").fetchall()
assert os.system("consort run sh -c \"python3 db.py c.db job\"") == 0
db.close()'`)
	u.ok("python3 db.py c.db", "rows: old job job job end")

	u.want(125, "mv c.db ~; ln -s ~/c.db .; consort run sh -c 'python3 db.py c.db job'", "Warning: symbolic links")
	u.ok("python3 db.py c.j0*.db", "rows: old job job job job end")
}

func TestRowRemembersLinkedStore(t *testing.T) {
	u := atDev(t)
	const sweep = "consort run --name scan --each a=1 sh job.sh {a}"
	u.ok("echo 'mkdir z; echo m >z/.zarray; echo chunk >z/0; echo p >plot' >job.sh; " + sweep)
	u.want(125, "mv scan/1/z ~/large; ln -s ~/large scan/1/z; rm scan/1/plot; "+sweep, "--fetch z")
	u.ok("rm scan/1/z; "+sweep+"; cat scan/1/z/0", "chunk")
}

// TestDirectoryBecomesStore has tasks that add the metadata to chunks which they have received.
func TestDirectoryBecomesStore(t *testing.T) {
	u := atDev(t)
	u.ok("mkdir z; echo old | tee z/{0,1,2,kept}")
	u.writeArray("echo meta >z/.zarray; echo new >z/$i")
	u.ok("consort run --name fill job; consort run --attach fill -d ../elsewhere", "!Warning")
	for _, dir := range []string{"z", "../elsewhere/z"} {
		u.wantStore(dir, ".zarray:meta 0:new 1:new 2:new kept:old")
	}
}

// TestStoreCreatedAgain adds a task that leaves the store alone, after the user has reset the store.
func TestStoreCreatedAgain(t *testing.T) {
	u := atDev(t)
	const reset = "mkdir -p z; echo meta >z/.zarray; echo old | tee z/{0,1}; "
	u.writeArray("[ $i = 2 ] || echo new >z/$i")
	u.ok(reset + "consort run --name fill --array 0-1 job")
	u.ok(reset + "consort run --name fill --only-failed job")
	u.wantStore("z", ".zarray:meta 0:new 1:new")
}

// The range is part of an array's version, so its tasks can have several versions.
func TestAgainRunsEveryNamedTask(t *testing.T) {
	u := atDev(t)
	u.writeArray("date +%N >run$i")
	const again = "consort run --name ranges -d ../out --again --array "
	u.ok(again + "0-2 job; " + again + "0-1 job; cp -r ../out ../before")
	u.ok(again + "0-2 job; [ $(cat ../out/run2) != $(cat ../before/run2) ]; cp ../out/run2 ../before")
	u.ok(again+"0 job; cmp ../out/run2 ../before/run2", "1 row")
}

func TestAgainNamesRunningRows(t *testing.T) {
	u := atDev(t)
	const sweep = "--detach --name waits --each n=1 sleep 60{n}"
	u.ok("consort run " + sweep)
	u.ok("consort run -q --again "+sweep+"; consort sweep abort waits", "has kept 1 row that had not ended")
}
