package scripttest

import (
	"fmt"
	"testing"

	"consort/shared/definition"
)

func TestTrustNamesItsSites(t *testing.T) {
	f := newFederation(t)
	u := f.alice
	f.addSite("oslo", "~/oslo")
	f.allow("--scripts --key " + u.ok("consort key"))
	f.operator.ok("cp ~/site/policy.toml ~/oslo/")
	u.until("consort run --dry-run --site rome true && consort run --dry-run --site oslo true")

	u.ok("consort run sh -c 'echo 1 >out'; " + export + "out")
	u.ok("consort reproduce --site rome -y ~/s.crate.zip", "valid only at rome.", "identical")

	moved := u.ok(`consort job submit -q --site oslo --like $(consort job ls | grep -m1 ' re-' | cut -d' ' -f1)`)
	u.until("consort job why " + moved + " | grep -q 'code to run only at rome'")
}

func TestHashSeedIsRepeated(t *testing.T) {
	f := newFederation(t)
	u := f.alice
	f.addSite("oslo", "~/oslo")
	f.allow("--scripts --key " + u.ok("consort key"))
	f.operator.ok(`printf 'format = 1\nenvironment.PYTHONHASHSEED = "42"\n[[allow]]\nscripts = true\nkeys = ["` +
		u.ok("consort key") + `"]\n' >~/oslo/policy.toml`)
	u.until("consort run --dry-run --site rome true && consort run --dry-run --site oslo true")

	u.ok(`echo 'printenv PYTHONHASHSEED >seed' >seed.sh
		consort run --site rome --name default --each n=1,2 seed.sh {n}
		consort run --site oslo --name policy --each n=1 seed.sh {n}
		consort run --site oslo --name own --each n=7 --env PYTHONHASHSEED={n} seed.sh`)
	if got := u.ok("(cat policy/*/seed own/*/seed; sort -u default/*/seed | wc -l) | xargs"); got != "42 7 2" {
		t.Errorf("got %q, want the site's seed 42, the user's seed 7, and 2 different defaults", got)
	}

	for sweep, sites := range map[string][]string{"default": {"oslo", "rome"}, "policy": {"rome", "rome"}, "own": {"rome"}} {
		for i, site := range sites { // the second one reproduces the reproduction
			name := fmt.Sprintf("%.3s%d", sweep, i)
			u.ok(export+"sweep:"+sweep+"; consort reproduce -y ~/s.crate.zip --site "+site+" --name "+name, "identical")
			sweep = u.ok("consort sweep ls | grep -oE '" + name + `\.1-[^ ]*' | head -1`)
		}
	}
}

func TestLargestCodeRunsAgain(t *testing.T) {
	f := newFederation(t)
	f.operator.ok(fmt.Sprintf(`mkdir -p big/lib; for n in $(seq %d); do echo $n >big/lib/module_$n.txt; done
		printf '%%s\n' 'format = 2' 'name = "big"' 'version = "1"' 'title = "Big"' 'files = ["lib/*"]' \
			'run.command = ["sh", "-c", "cat lib/* >all"]' 'output = [{ name = "all", file = "all", main = true }]' >big/definition.toml
		consort definition publish big`, definition.MaxFiles))
	f.allow("big")
	f.allow("--scripts --key " + f.alice.ok("consort key"))

	f.alice.ok(export+"$(consort job submit big --wait); consort reproduce --site rome -y ~/s.crate.zip", "identical")
}
