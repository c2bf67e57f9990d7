package scripttest

import (
	"os"
	"slices"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// otherAccount returns a user with another account, who calls the same server.
func (u *user) otherAccount() *user {
	testenv.NeedRoot(u, "a second account")
	home, err := os.MkdirTemp("/tmp", "consort-guest")
	if err != nil {
		u.Fatal(err)
	}
	u.Cleanup(func() { os.RemoveAll(home) })

	u.ok("cd " + home + "; mkdir -p study/work; cp $(command -v consort) .; chown -R 65534 .")
	return &user{
		T: u.T, home: home, env: append(slices.Clone(u.env), "HOME="+home, "PATH="+home+":/usr/bin:/bin"),
		as: append(testenv.Need(u, "setpriv"), "--reuid", "65534", "--regid", "65534", "--clear-groups"),
	}
}

// askAsOperator prints the status of a request that only an operator may send.
const askAsOperator = `curl -s -o /dev/null -w 'status %{http_code}' $CONSORT_SERVER/api/v1/users `

func TestGuestsOfDev(t *testing.T) {
	testenv.Need(t, "curl")
	owner := atDev(t)
	guest := owner.otherAccount()

	owner.ok(askAsOperator, "status 200")
	if addresses, _ := os.ReadFile("/proc/net/if_inet6"); strings.Contains(string(addresses), " lo\n") {
		owner.ok("CONSORT_SERVER=http://[::1]:${CONSORT_SERVER##*:}; "+askAsOperator, "status 200")
		guest.ok("CONSORT_SERVER=http://[::1]:${CONSORT_SERVER##*:}; "+askAsOperator, "status 401")
	}
	owner.ok(askAsOperator+"-H 'X-Forwarded-For: 192.0.2.1'", "status 401")
	owner.ok(askAsOperator+"-H 'Host: localhost:9'", "status 401")
	owner.ok(`echo "env -i `+askAsOperator+`" >private.sh; consort run private.sh`, "status 401")
	job := owner.ok("consort job ls | awk 'NR == 2 {print $1}'")

	guest.ok("! consort user add eve --role author", "You are a guest")
	guest.ok("! consort run true", "You are a guest")
	guest.ok("! consort prov export "+job+" --format rocrate --depth all --data", "You are a guest")
	guest.ok("! consort job submit --like "+job, "You are a guest")

	guest.ok("consort job results get $(consort job submit probe -p text=hello --wait) -d out; cat out/*", "hello")
	guest.ok("consort job ls", "your jobs are in no list", "!probe")
	guest.ok("! consort sweep submit probe --name mine --each text=a,b", "other guests could guess")
	guest.ok("consort sweep submit probe --name mine-$(cat /proc/sys/kernel/random/uuid) --each text=a,b --wait")
	guest.ok(`for path in "" jobs account usage api/v1/{jobs,account,definitions,provenance/jobs}; do
		curl -fsS $CONSORT_SERVER/$path; done >pages; grep -o 'You are a guest\|private.sh\|`+job+`' pages`,
		"You are a guest", "!private.sh", "!"+job)

	token := owner.ok("cat ~/.local/state/consort/dev/coordinator/owner-token")
	const logIn = "curl -sL -o page -w %{url_effective} -c cookies $CONSORT_SERVER/login/owner?token="
	guest.ok(logIn+"wrong; cat page; "+askAsOperator+"-b cookies", "not valid", "status 401")
	private := strings.TrimSuffix(guest.ok(logIn+token, ".localhost:"), "/")
	guest.ok(askAsOperator+"-b cookies", "status 401")
	guest.ok("CONSORT_SERVER="+private+"; "+askAsOperator+"-b cookies -H 'Via: proxy'", "status 200")
	guest.ok("CONSORT_TOKEN="+token+" consort job ls", job)
}

// TestPortOfOtherAccount: the user's server has ended, and another account has taken its port.
func TestPortOfOtherAccount(t *testing.T) {
	u := atDev(t)
	const logins = " ~/.config/consort/logins.json"
	u.ok("consort login $CONSORT_SERVER; cat"+logins, `"own": true`)
	u.ok("unset CONSORT_SERVER; consort job ls")

	other := u.otherAccount()
	other.startDev("--open")
	taken := other.ok("echo $CONSORT_SERVER")
	u.ok(`sed -i "s|$CONSORT_SERVER|` + taken + `|"` + logins)
	for _, command := range []string{"job submit probe", "job ls --token secret", "job ls --server " + taken, "login"} {
		u.ok("unset CONSORT_SERVER; ! consort "+command, "does not belong to your account", "consort login "+taken,
			"!may or may not")
	}
	other.ok("consort job ls", "!probe")

	u.ok("unset CONSORT_SERVER; consort login " + taken + "; consort job submit probe")
}

func TestAccessFlagsOfDev(t *testing.T) {
	testenv.Need(t, "curl")
	t.Parallel()
	u := newUser(t)

	u.want(1, "umask 077; touch token; consort dev --token-file token", "is empty")
	u.want(1, "consort dev --token-file token --open", "--open cannot be used")

	u.ok("echo a-long-secret-of-the-owner >token")
	u.startDev("--token-file token")
	u.ok(askAsOperator, "status 401")
	u.ok("consort --token-file token user ls", "dev")
}
