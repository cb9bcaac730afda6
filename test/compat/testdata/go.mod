// Go leaves a directory with a go.mod out of the module around it, so users of the library do not download the frozen releases.
module frozen

go 1.27
