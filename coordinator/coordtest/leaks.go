package coordtest

import "go.uber.org/goleak"

// KnownLeaks returns options for goleak that ignore goroutines of fasthttp: a clock that runs until the process ends,
// and one for each server that ends up to 10 s after it.
func KnownLeaks() []goleak.Option {
	return []goleak.Option{
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"),
		// Shutdown does not wait for the probe of a stopped node. It ends with its own timer, within seconds.
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"),
	}
}
