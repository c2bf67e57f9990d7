package attemptstest

import (
	"slices"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// TestTags: the list of sites shows the tags of a site, but no site can use the name of another one as a tag.
func TestTags(t *testing.T) {
	w := coordtest.NewWorld(t)
	w.AddSite("lyon")
	r := w.Site.PollRequest(1, 0)
	r.Tags = append([]string{"lyon", "france", "Not valid", ""}, slices.Repeat([]string{"gpu"}, 100)...)
	w.SendPoll(w.Site, r)

	var list userapi.SiteList
	w.JSON("", "/sites", &list)
	i := slices.IndexFunc(list.Sites, func(s userapi.Site) bool { return s.Name == "paris" })
	if got := strings.Join(list.Sites[i].Tags, " "); got != "france gpu" {
		t.Errorf("the tags of paris are %q", got)
	}
}
