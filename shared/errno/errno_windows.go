package errno

import "golang.org/x/sys/windows"

var (
	refused  = []error{windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED}
	reset    = []error{windows.WSAECONNRESET, windows.WSAECONNABORTED, windows.ERROR_NETNAME_DELETED}
	diskFull = []error{windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL}
	inUse    = []error{windows.ERROR_SHARING_VIOLATION, windows.ERROR_ACCESS_DENIED} // a rename gives the second
)
