package page

import "consort/shared/userapi"

// Badge is a state in words, with the name of its shape and colour in the style sheet.
type Badge struct{ State, Word string }

var siteBadges = map[string]Badge{
	userapi.SiteOnline: {"ok", "Online"}, userapi.SitePaused: {"warn", "Takes no jobs"},
	userapi.SiteDowntime: {"off", "In downtime"}, userapi.SiteOffline: {"bad", "Offline"},
	userapi.SiteInvited: {"off", "Invited"}, userapi.SiteRevoked: {"off", "Revoked"},
}

// SiteBadge returns how all pages show the state of a site.
func SiteBadge(state string) Badge { return siteBadges[state] }
