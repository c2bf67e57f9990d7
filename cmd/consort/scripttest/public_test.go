package scripttest

import "testing"

func TestPublicResultOfScripts(t *testing.T) {
	f := newFederation(t)
	f.allow("--scripts --key " + f.alice.ok("consort key"))
	f.alice.until("consort run --dry-run true")
	f.alice.ok(`echo ` + plantedKey + ` >raw.txt; echo 'cat raw.txt | tee reduced.txt' >reduce.sh
		echo 'wc -c <reduced.txt >size.txt; echo 1 >.cookies' >measure.sh; consort run -q reduce.sh`)
	job := f.alice.ok("consort run -q --detach measure.sh")
	f.alice.ok("consort job wait " + job)

	const share = "consort job share --public "
	f.alice.want(6, share+job, "--public-results")
	f.operator.ok("consort group set users --public-results")
	f.alice.want(1, share+job+" </dev/null", "2 jobs", "read raw.txt", "PUBLIC FILE   consort:"+job+"/files/size.txt",
		"/files/reduced.txt", "!.cookies", "not confirmed")
	f.anonymous.ok("! consort job get " + job)

	f.alice.ok("echo y | "+share+job+" --title Size", "/id/job/"+job)
	f.alice.ok("consort job share "+job, "public", "/id/job/"+job)
	f.alice.ok("consort job ls --public; consort job get "+job, "Size", "public result")
	f.bob.ok("consort job ls --public", "!"+job)
	f.alice.want(1, "consort job share --stop "+job, "still public")
	f.alice.want(1, "consort job rm --yes "+job, "--stop --public")

	for _, reader := range []*user{f.bob, f.anonymous} {
		reader.ok("consort job results get "+job+" -d got --provenance; cat got/*.json got/*/size.txt", "reduce.sh", "raw.txt",
			"!"+plantedKey)
		reader.ok("consort prov show "+job+"; consort prov verify "+job, "reduced.txt", "!"+plantedKey)
		reader.ok("consort prov export --format rocrate --depth all --data --yes --to all.zip "+job+" &&\n"+
			" python3 -m zipfile -e all.zip all; ! grep -rs "+plantedKey+" .", "have not made public", "!not consistent")
	}

	f.alice.ok("consort job share --stop --public "+job, "is withdrawn")
	f.bob.want(1, "consort job get "+job)
}
