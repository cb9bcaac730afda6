package main

// pageRecording returns the benchmark of recording in the browser. An idle Chromium has about 260 MB in
// all its processes, so the rows limit the largest process, and what recording adds to all of them.
func pageRecording() suite {
	const name, needs = "BenchmarkRecordInBrowser", "Linux and Chromium"
	var rows []row
	for _, c := range []struct{ what, size string }{{"a file of 2 GB", "file=2GB"}, {"a folder of 10,000 files", "files=10000"}} {
		run := name + "/" + c.size
		rows = append(rows,
			row{what: "the page records " + c.what + ": peak memory of the browser's largest process, MB", run: run, result: "process-MB", max: 300, needs: needs},
			row{what: "the same: growth of all its processes together, MB", run: run, result: "more-MB", max: 300, needs: needs},
		)
	}
	return suite{"./api/web", name, "1x", rows}
}
