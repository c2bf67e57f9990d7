package authortest

import "testing"

func TestUserSetSaysWhatHasChanged(t *testing.T) {
	w := newWorld(t)
	w.operator.ok("group add radio")
	w.operator.ok("group add solar")
	w.operator.want(0, "Groups: radio (added: radio).", "user set bob --add-group radio")
	w.operator.want(0, "Groups: radio, solar (added: solar).", "user set bob --add-group solar")
	w.operator.want(0, "Groups: radio, solar (as before).", "user set bob --add-group solar")
	w.operator.want(0, "Groups: solar (removed: radio).", "user set bob --remove-group radio")
	w.operator.want(0, "Groups: radio (added: radio; removed: solar).", "user set bob --group radio")
	w.operator.want(1, `there is no group "raido"`, "user set bob --remove-group raido")
	w.operator.want(0, "Roles: auditor (added: auditor; removed: author).", "user set alice --role auditor")
}
