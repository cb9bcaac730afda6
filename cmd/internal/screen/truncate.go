package screen

// Truncate returns a text in printable form. If that needs more than width columns, its end becomes an ellipsis.
func Truncate(text string, width int) string {
	text = Printable(text)
	if cells(text) <= width {
		return text
	}
	return cut(text, width-1) + "…"
}
