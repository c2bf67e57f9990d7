package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

// withIgnored makes a project whose script adds the numbers in all *.num files. Git ignores those with 2 and 4.
const withIgnored = `git init -q ..; mkdir -p ../data ../new; printf 'data/\nkey*\n' >../.gitignore
	echo 1 >../new/a.num; echo 2 >../data/b.num; echo 4 >key.num
	echo 'find .. -name "*.num" | xargs cat | awk "{ n += \$1 } END { print \"sum \" n }"' >sum.sh; `

func TestDecisionOnIgnoredFiles(t *testing.T) {
	testenv.Need(t, "git")
	u := atDev(t)
	u.want(125, withIgnored+"consort run -q sum.sh",
		"--with-ignored data --with-ignored 'key*'", "--without-ignored data --without-ignored 'key*'", "--no-ignored")
	u.ok("consort run --dry-run --with-ignored data sum.sh", "would ask", "key* (2 B): key.num")
	u.want(125, "consort run --with-ignored dta --no-ignored sum.sh", "--with-ignored dta: git ignores no file")
	u.want(1, "consort sbatch --wrap true", "--with-ignored data")
	u.ok("consort job ls", "!sum.sh")

	u.ok("consort run --with-ignored data/ --without-ignored 'key*' sum.sh", "sum 3")
	u.ok("echo 8 >../data/c.num; cd ..; consort run sh -c 'cd work; sh sum.sh'", "sum 11")
	u.ok("cp -a ~/study ~/copy; mv ~/study ~/new; cd ~/new/work; consort run sum.sh; mv ~/new ~/study", "sum 11")
	u.want(125, "cd ~/copy/work; consort run sum.sh", "--with-ignored data")

	u.want(125, "echo 'more*' >.gitignore; echo 16 >more.num; consort run sum.sh", "--with-ignored 'work/more*'", "!data")
	u.ok(`printf '[run]\nno_ignored = true\n' >../consort.toml; consort run sum.sh; rm ../consort.toml`, "sum 11")
	u.ok("consort run --no-ignored sum.sh", "sum 1\n")
	u.ok("echo 'last*' >>.gitignore; echo 32 >last.num; consort run sum.sh", "sum 1\n")
	u.want(125, "consort run --no-ignored=false sum.sh", "--with-ignored data")
}

func TestQuestionOnIgnoredFiles(t *testing.T) {
	testenv.Need(t, "git", "script")
	u := atDev(t)
	const onTerminal = " | script -qec 'consort run sum.sh' /dev/null"
	u.want(125, withIgnored+"echo"+onTerminal, "Nothing was started")
	u.ok(`printf 'yes\n1\n'`+onTerminal, "1  data (2 B)", "2  key* (2 B): key.num", "sum 3")
	u.ok("consort run sum.sh", "sum 3")
}

func TestOnlyNewRowsNeedADecision(t *testing.T) {
	testenv.Need(t, "git")
	u := atDev(t)
	const scan = "consort run --name scan --each n="
	u.ok(`git init -q; printf 'scan\n*.num\n' >.gitignore; echo 'cat *.num >out || true' >a.sh; ` + scan + "1 a.sh {n}")
	u.ok("echo 7 >a.num; "+scan+"1 a.sh {n}", "nothing is missing")
	u.want(125, scan+"1,2 a.sh {n}", "--with-ignored '*.num'", "!ignored scan")
	u.ok(scan+"1,2 --with-ignored '*.num' a.sh {n}; grep . scan/*/out", "scan/2/out:7")
}

func TestProjectIsNeverTrimmed(t *testing.T) {
	f := newFederation(t)
	f.allow("--scripts --key " + f.alice.ok("consort key"))
	u := f.alice
	u.ok("git init -q ..; mkdir -p ../data/raw; truncate -s 51M ../data/raw/a; truncate -s 52M ../data/raw/b")
	const count = `sh -c 'echo "files: $(find .. -size +1M | wc -l)"'`
	const line = `without = ["data/raw"]`

	u.want(125, "consort run "+count, "../data/raw (2 files, 103 MiB)", line, "--yes")
	u.ok(`printf '[run]\n`+line+`\n' >../consort.toml; consort run `+count+"; rm ../consort.toml", "files: 0")

	f.operator.ok("consort user set alice --max-size 10MB")
	u.want(125, "consort run --yes "+count, line)
	f.operator.ok("consort user set alice --max-size 1GB")
	u.ok("consort run --yes "+count, "files: 2")
	u.ok("touch new; consort run "+count, "files: 2")

	u.want(125, `printf '[run]\nwith = ["gone"]\n' >../consort.toml; consort run true`, "run.with: these paths do not exist: gone")
}

func TestPrintedOptionsReachNestedRepository(t *testing.T) {
	testenv.Need(t, "git")
	u := atDev(t)
	u.ok("git init -q; echo ext >.gitignore; git init -q ext; echo '*.key' >ext/.gitignore; touch ext/{a.key,b}")
	u.want(125, "consort run --with-ignored ext true", "--with-ignored 'ext/*.key'")
	u.ok("consort run --with-ignored 'ext/*.key' sh -c 'echo */*'", "ext/a.key ext/b")
}
