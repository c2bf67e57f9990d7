package startheap

import (
	"os"
	"runtime"
	"runtime/metrics"
	"testing"
)

func TestUsualSettingReturns(t *testing.T) {
	if os.Getenv("GOGC") != "" {
		t.Skip("GOGC overrides the package")
	}
	percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	for range 1000 { // the cleanup runs in another goroutine
		runtime.GC()
		metrics.Read(percent)
		if percent[0].Value.Uint64() == 100 {
			return
		}
	}
	t.Errorf("after collections GOGC is %d, want 100", percent[0].Value.Uint64())
}
