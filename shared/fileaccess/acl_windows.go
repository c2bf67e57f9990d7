package fileaccess

import "golang.org/x/sys/windows"

// copyACL copies the path's own entries, and whether it inherits those of its directory.
func copyACL(from, to string, _ bool) bool {
	descriptor, err := windows.GetNamedSecurityInfo(from, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil || descriptor == nil {
		return false
	}
	acl, _, err := descriptor.DACL()
	if err != nil {
		return false
	}

	which := windows.SECURITY_INFORMATION(windows.UNPROTECTED_DACL_SECURITY_INFORMATION)
	if control, _, err := descriptor.Control(); err != nil || control&windows.SE_DACL_PROTECTED != 0 {
		which = windows.PROTECTED_DACL_SECURITY_INFORMATION
	}
	which |= windows.DACL_SECURITY_INFORMATION
	return windows.SetNamedSecurityInfo(to, windows.SE_FILE_OBJECT, which, nil, nil, acl, nil) == nil
}
