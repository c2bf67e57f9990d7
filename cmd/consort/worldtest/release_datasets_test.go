package worldtest

import "consort/shared/uws"

// sharedStores are two arrays whose tasks each write one chunk of a Zarr store. The first task of each has completed,
// and the second has failed. One array is merged by the client, from the marks in its results. The other one is merged
// at the personal site, which has noted the owner of the store.
type sharedStores struct{}

const (
	fillHere   = "consort run -q --site rome --name here "
	fillAtSite = "consort run -q --name there -d desk:~/filled "
)

func (sharedStores) store(w *scriptWork) (ended []string) {
	w.sh("mkdir cube; echo meta >cube/.zarray; echo old | tee cube/{1,2,3}")
	w.sh(fillHere + "--detach fill.sh")
	w.sh(fillAtSite + "--detach fill.sh")

	for _, array := range []string{"here", "there"} {
		ended = append(ended, w.wantRow(array, "1", uws.Completed))
		w.wantRow(array, "2", uws.Error)
	}
	return ended
}

func (sharedStores) resume(w *scriptWork) {
	const want = "meta new new old"
	w.open("fill")

	w.sh(fillAtSite + "fill.sh")
	w.wantPrinted("cat ~/filled/cube/{.zarray,1,2,3} | xargs", want)

	w.sh(fillHere + "fill.sh")
	w.wantPrinted("cat cube/{.zarray,1,2,3} | xargs", want)
}
