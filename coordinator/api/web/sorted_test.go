package web_test

import (
	"html"
	"regexp"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
)

var listedTitle = regexp.MustCompile(`<td[^>]*><a href="/jobs/j\w+">([^<]*)</a>`)

// linkWith returns the address of the link with a text in the list of jobs, or "".
func linkWith(page, text string) string {
	m := regexp.MustCompile(`<a href="(\?[^"]*)">` + text + `</a>`).FindStringSubmatch(page)
	if m == nil {
		return ""
	}
	return "/jobs" + html.UnescapeString(m[1])
}

func TestSortedList(t *testing.T) {
	w := coordtest.NewWorld(t)
	b := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	job := map[string]string{}
	for _, label := range []string{"night-10", "Zeta", "night-9", "alpha", "night-100"} {
		job[label] = w.CreateAs(coordtest.Alice, "probe", "RUNID", label)
	}
	w.CreateAs(coordtest.Bob, "probe", "RUNID", "of-bob")
	w.PostAs(coordtest.Alice, job["night-9"]+"/phase", 303, "PHASE", "ABORT")

	// follow opens all pages from one on, and returns the first one.
	follow := func(address, want string) string {
		t.Helper()
		first := b.Open(200, address)
		var titles []string
		for next := address; next != ""; {
			page := b.Open(200, next)
			for _, m := range listedTitle.FindAllStringSubmatch(page, -1) {
				titles = append(titles, m[1])
			}
			next = linkWith(page, "(?:Next page|Older jobs)")
		}
		if got := strings.Join(titles, " "); got != want {
			t.Errorf("%s lists %q, want %q", address, got, want)
		}
		return first
	}
	page := follow("/jobs?limit=2", "night-100 alpha night-9 Zeta night-10")
	follow(linkWith(page, "Created"), "night-10 Zeta night-9 alpha night-100")
	follow(linkWith(page, "Phase"), "night-100 alpha Zeta night-10 night-9")
	for _, column := range []string{"Code", "Input", "Site", "Waited", "Ran"} { // all have the same value, or none
		follow(linkWith(page, column), "night-100 alpha night-9 Zeta night-10")
	}
	older := follow(linkWith(page, "Older jobs")+"&sort=job", "night-9 night-10 Zeta")
	coordtest.CheckHas(t, older, "Only 3 consecutive jobs", "Newest jobs")
	page = follow(linkWith(page, "Job"), "alpha night-9 night-10 night-100 Zeta")
	coordtest.CheckHas(t, page, `aria-sort="ascending"><a href="?limit=2&amp;sort=-job">`, `name="sort" value="job"`)
	follow(linkWith(page, "Job"), "Zeta night-100 night-10 night-9 alpha")
	follow("/jobs?sort=job&phase=draft&label=night*", "night-10 night-100")

	// What happens on earlier pages moves no job to another page.
	w.PostAs(coordtest.Alice, job["alpha"], 303, "ACTION", "DELETE")
	w.PostAs(coordtest.Alice, job["night-9"], 303, "ACTION", "DELETE")
	follow(linkWith(page, "Next page"), "night-10 night-100 Zeta")

	coordtest.CheckHas(t, b.Open(400, "/jobs?sort=size"), "cannot be sorted by", "waited, ran")
	b.Open(400, "/jobs?sort=job&from=nonsense")
}
