package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

func TestCrateOfCompiledCode(t *testing.T) {
	testenv.Need(t, "make")
	testenv.Need(t, "cc")
	u := atDev(t)
	in := enter("compiled")
	u.ok(in + `printf 'H = unused.h\nmodel: model.c $(H)\n\tcc -DN=$$(date +%%s%%N) -o model model.c\npaper.pdf: ms.tex\n' >Makefile
		echo 'long n = N; int puts(const char *); int main(void) { puts("42"); }' >model.c
		echo '// empty' >unused.h; echo Sad""r >ms.tex; mkdir spare
		consort run make; consort run sh -c './model >answer'`)

	u.ok(in+crateOf+"answer --dry-run", "!empty directories")
	u.ok(in+crateOf+"answer", "make needs them to exist: unused.h\n", "(add with --with): ms.tex\n")
	wantNotInCrate(u, "Sadr")
	u.ok(in+runCrate, "job of make: different", "model: different; the bytes differ; a compiled file can contain the time",
		"Reproduced: answer is the same; 1 other file is different: model.", "!left out", "!would run 1", "!core hours")
	u.want(1, in+"echo n | consort reproduce --site local ~/s.crate.zip", "would run 1 of 1 job", "Software: no packages")
	u.ok(in+"consort reproduce --check ~/s.crate.zip", "left out: 1 file of the project", "left out: the dependencies")

	u.want(1, in+crateOf+"model; "+runCrate, "model is different")
	u.want(1, in+crateOf+"answer --without unused.h; "+runCrate, "No rule to make target", "had more files")
}

func TestUnreadFilesAreNamedAfterAFailure(t *testing.T) {
	u := atDev(t)
	in := enter("unread")
	u.ok(in + `consort run sh -c 'echo 1 >a; date +%N' >log; consort run sh -c 'cat a >b'; consort run sh -c 'test -e log && cat a >c'`)
	u.ok(in+crateOf+"b; "+runCrate, "!did not read")
	u.want(1, in+crateOf+"c; "+runCrate, "did not read (supply them with --input): log")
}

func TestEditThatMakeIgnores(t *testing.T) {
	testenv.Need(t, "make")
	u := atDev(t)
	in := enter("header")
	u.ok(in+`echo 'echo 1' >h; touch .editorconfig; printf 'prog:\n\tcp h prog; cp h a.o\nclean:\n\trm prog a.o\n' >Makefile
		consort run make prog; consort run sh -c 'sh prog >answer'`, "!Warning", "!editorconfig")
	u.ok(in+"echo 'echo 2' >h; consort run make prog; "+crateOf+"answer", "Warning: out of date")

	u.ok(in+"consort run make -B prog; consort run sh -c 'sh prog >answer'; "+crateOf+"answer; consort status --check", "!Warning")
	u.ok(in+"consort run make clean", "/ (2 files)\n", "!/a.o")
}

func TestCrateAfterPartlyFailedBuild(t *testing.T) {
	testenv.Need(t, "make")
	u := atDev(t)
	in := enter("partly")
	u.want(2, in+`printf 'build: a b\na: a.c\n\tcat -n a.c >a\nb: b.c\n\tfalse\n' >Makefile; seq 3 >a.c; seq 4 >b.c; consort run make build`)
	u.want(1, in+`sed -i 's/false/cat -n b.c >b/' Makefile; consort run make -s build; consort run tac <a >answer
		consort status --check`, "failed: job")

	const advice = "consort run make -B -s build && consort run tac <a >answer"
	u.ok(in+crateOf+"answer --yes", "a step is missing")
	u.ok(in+advice+"; consort status --check; "+crateOf+"answer; "+runCrate, "Reproduced: answer is the same",
		"!step is missing")
}
