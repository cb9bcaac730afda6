package job

// checkPaths checks the options that are about several files, or about the versions of a directory.
func (r *recording) checkPaths() error {
	switch {
	case len(r.Paths) > 0 && (r.Text+r.Path+r.Subject+r.Receipt+r.Receipts != "" || r.Lines):
		return errorf(CodeOptions, "each of several paths gets its own record, without a subject or a receipt")
	case r.Receipts != "" && (r.Receipt != "" || r.Lines):
		return errorf(CodeOptions, "want either a receipt file or a folder of them")
	case r.Receipts != "" && !r.isDir():
		return errorf(CodeOptions, "a folder of receipt files is for the versions of a directory, and %.80q is none", r.Path)
	case r.Subject != "" && r.isDir() && !r.isBatch():
		return errorf(CodeOptions, "a subject is for one file, text, archive or log, and a directory needs a receipt file to become an archive")
	}
	return nil
}
