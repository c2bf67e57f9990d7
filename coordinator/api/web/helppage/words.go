package helppage

import (
	"slices"
	"strings"
	"sync"

	"consort/shared/lazyregexp"
)

var (
	word = lazyregexp.New(`[\p{L}\p{N}]+`)
	// compound matches what is searched as a whole, too: --dry-run, max_jobs, agent.toml, api/v1/jobs.
	compound = lazyregexp.New(`--[\p{L}\p{N}]+(?:-[\p{L}\p{N}]+)*|[\p{L}\p{N}]+(?:[_./-][\p{L}\p{N}]+)+`)
)

// stopWords are in most questions, and say nothing about their topic.
var stopWords = strings.Fields(`a about after all also am an and any anything are aren as at be been before being but by
	can cannot could d did didn do does doesn doing don each for from get gets getting got had has have having he her his
	how i if in into is isn it its just let ll m make may me might mine must my myself no not of on or our ours please possible
	re s she should so some something still such t than that the their them then there these they this those to up us ve
	want was way we were what when where whether which while who whose why will with won would you your`)

// weakWords are common in questions, and only seldom their topic.
var weakWords = sync.OnceValue(func() []string {
	return terms(`able actually already always another anyone around back come consort else ever every find give go
	happen help instead keep know like long look lot many mean more most much need never new next now often once one only
	other out over own pass put really same see set show since somebody someone soon take tell thing through time too
	two under use very well whole without work`)
})

// synonyms are words of the field that readers use for one another. A word can be in several lines.
const synonyms = `abort cancel kill stop terminate
	delete remove erase purge uninstall
	download fetch retrieve
	upload send transfer
	result output product
	code definition program script tool application
	publish register deploy release
	run submit start launch execute
	wait queued pending stuck
	fail error crash die broken
	offline down unreachable
	retry rerun repeat again resubmit
	resume continue interrupted checkpoint
	memory ram oom
	core cpu processor thread
	gpu cuda
	disk space storage
	quota limit maximum cap budget
	duration walltime timeout runtime
	expire destruction retention keep kept disappear vanish gone
	mail email smtp notify notification notice
	login authenticate signin logon
	openid oidc sso orcid keycloak edugain shibboleth
	https tls ssl certificate
	token credential
	user account person people
	colleague collaborator coauthor student supervisor referee friend
	operator admin administrator
	allow permit restrict forbid block deny access permission
	disable ban suspend lock
	sweep grid scan
	chain pipeline workflow depend
	provenance lineage origin history reproduce
	cite citation doi paper
	container docker apptainer singularity podman
	notebook jupyter python
	browser web gui
	terminal cli shell
	energy carbon co2 footprint emission electricity
	downtime maintenance drain outage
	upgrade update
	rollback downgrade revert
	monitor prometheus grafana alert metric
	folder directory
	large big huge
	short small tiny
	parameter argument option
	coordinator server service
	site cluster
	join connect attach
	add create new invite
	move migrate switch import
	quorum majority
	availability redundant failover
	lost forgot reset
	compare diff differ difference
	find search list
	log stdout stderr print
	secure safe protect sandbox isolate
	fast speed performance benchmark throughput
	macos mac macbook
	priority urgent
	withdraw deprecate retire unpublish
	try test debug
	choose select pick specific particular
	begin start
	internet network
	announce announcement banner
	finish complete done end
	change modify edit
	hostname domain address
	licence license`

// terms returns the stems of the words of a text, without stop words, in their order.
func terms(text string) (stems []string) {
	for _, w := range word.FindAllString(strings.ToLower(text), -1) {
		if !slices.Contains(stopWords, w) {
			stems = append(stems, stem(w))
		}
	}
	return stems
}

// phrases returns the compounds of a text, and the pairs of neighbours among its terms.
func phrases(text string, terms []string) []string {
	found := compound.FindAllString(strings.ToLower(text), -1)
	for i := 1; i < len(terms); i++ {
		found = append(found, terms[i-1]+" "+terms[i])
	}
	return found
}

// endings are removed in three steps, at most one in each: "installations" loses "s" and "ation", "deletes" "s" and "e".
var endings = [][]string{{"s"}, {"ation", "ment", "ing", "ion", "ure", "ed", "ly"}, {"ate", "at", "e"}}

// stem returns what the forms of an English word have in common. That need not be a word.
func stem(w string) string {
	const shortest = 3
	if strings.HasSuffix(w, "ss") || strings.HasSuffix(w, "us") {
		return w
	}
	for _, step := range endings {
		for _, ending := range step {
			if rest, found := strings.CutSuffix(w, ending); found && len(rest) >= shortest {
				w = rest
				break
			}
		}
	}

	if n := len(w); n > shortest && (w[n-1] == w[n-2] || w[n-1] == 'y' || w[n-1] == 'i') { // running, retry, retries
		return w[:n-1]
	}
	return w
}

// readSynonyms returns the synonyms of each term.
func readSynonyms() map[string][]string {
	others := map[string][]string{}
	for line := range strings.Lines(synonyms) {
		group := terms(line)
		for _, term := range group {
			others[term] = append(others[term], group...)
		}
	}
	return others
}
