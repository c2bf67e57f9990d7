package scripttest

import "testing"

// TestRemovedFiles checks which of the files that a job has removed stay. TestSameTreeAsDirectly has those that go.
func TestRemovedFiles(t *testing.T) {
	u := atDev(t)
	const stay, later = "stay in your folder: ", "later jobs still receive"
	u.ok(`echo 0 >own; consort run sh -c 'mkdir z; echo 1 | tee made edited z/.zarray z/0'; echo 2 >z/0`)
	job := u.ok("consort run -q --detach rm -r own made edited z")
	attach := "consort run --attach " + job
	u.ok(attach+" -d ../elsewhere; test -e made", stay, `"made"`, later, "!were moved")

	u.ok("echo 2 >edited; "+attach+"; test ! -e made -a ! -e own -a ! -e z/0",
		"moved to: .consort-replaced/"+job, stay+`"edited"`, later, `!"made"`)
	u.ok(attach, "!made")
	u.ok("consort run sh -c 'echo 1 >made'; "+attach+"; test -e made", "!were moved")

	u.ok("consort run mv made new", "were moved", "!"+stay, "!"+later)
	u.ok("cp -p new ../new; consort run --reuse rm new; cp -p ../new .", "were moved")
	u.ok("consort run --reuse rm new; test -e new", "reused from the identical job", stay+`"new"`, later)
}
