package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

// TestArrayFillsStore lets each task write, change or remove its own chunks of one store.
func TestArrayFillsStore(t *testing.T) {
	u := atDev(t)
	const (
		list = "grep -r '' . | LC_ALL=C sort | xargs"
		want = "./.zarray:meta ./0:new ./1:new ./2:new ./kept:old ./new0:1 ./new1:1 ./new2:1"
	)
	u.ok(`mkdir z; echo meta >z/.zarray; echo old | tee z/{0,1,2,gone0,gone1,gone2,kept}
		printf '#!/bin/sh\n#SBATCH -t 5 --array=0-2\ni=$SLURM_ARRAY_TASK_ID; echo new >z/$i; echo 1 >z/new$i; rm z/gone$i\n' >job`)
	u.ok("consort run --name fill job", "!Warning")
	u.ok("cd z; "+list, want)
	u.ok("consort run --attach fill", "!Downloaded", "!Warning")

	u.ok("rm -r z; consort run --attach fill", "!Warning")
	u.ok("cd z; "+list, want)
	u.ok("consort run --attach fill -d ../elsewhere", "!Warning")
	u.ok("cd ../elsewhere/z; "+list, want)

	u.ok(`consort run --array 0-1 sh -c 'echo task$SLURM_ARRAY_TASK_ID >z/0' z`, "different versions", "z/0")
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
if "job" in sys.argv:
    os._exit(0)
db.close()
END
		python3 db.py c.db old`)
	job := u.ok("consort run --detach sh -c 'python3 db.py c.db job' 2>/dev/null")
	u.ok("python3 db.py c.db mine; consort run --attach "+job, "previous versions were saved as")
	u.ok("python3 db.py c.db", "rows: old job end")
	u.ok("python3 db.py .consort-replaced/"+job+"/c.db", "rows: old mine end")
}

func TestRowRemembersLinkedStore(t *testing.T) {
	u := atDev(t)
	const sweep = "consort run --name scan --each a=1 sh job.sh {a}"
	u.ok("echo 'mkdir z; echo m >z/.zarray; echo chunk >z/0; echo p >plot' >job.sh; " + sweep)
	u.ok("mv scan/1/z ~/large; ln -s ~/large scan/1/z; rm scan/1/plot; " + sweep)
	u.ok("rm scan/1/z; "+sweep+"; cat scan/1/z/0", "chunk")
}
