package page

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
)

// adminTabs are the pages of the administration. The name is the part of the path after /admin/.
var adminTabs = []struct{ name, title string }{
	{"", "Overview"},
	{"users", "Users"},
	{"groups", "Groups"},
	{"sites", "Sites"},
	{"codes", "Codes"},
	{"access", "Access"},
	{"audit", "Audit"},
}

// AdminHead is what the template "admin-head" shows.
type AdminHead struct{ Tabs []AdminTab }

// AdminTab is a link to a page of the administration.
type AdminTab struct {
	URL, Title string
	Current    bool
}

// NewAdminHead returns the head of the page with the name current. Only operators and auditors get the tabs.
func NewAdminHead(c *fiber.Ctx, current string) (head AdminHead) {
	if !request.GetInfo(c).ReadsCluster {
		return head
	}
	for _, tab := range adminTabs {
		url := Path(c, "admin")
		if tab.name != "" {
			url = Path(c, "admin", tab.name)
		}
		head.Tabs = append(head.Tabs, AdminTab{url, tab.title, tab.name == current})
	}
	return head
}
