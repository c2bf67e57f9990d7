package page

import "consort/shared/userapi"

// LostHistory is the content of the template "lost-history", which a page shows before a deletion.
type LostHistory struct {
	*userapi.LostHistory
	Root string
}
