// Package bounded reads small files and answers into memory, and refuses those above a limit. So a snapshot in place of
// a certificate, or an endless answer, gets an error before it takes all memory.
//
// text.go decodes text files as editors and shells save them: Notepad writes a byte order mark
// (BOM), and PowerShell writes UTF-16.
package bounded
