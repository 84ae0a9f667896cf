// Package s3 stores objects in buckets of stores with the S3 protocol.
//
// aws*.go finds the endpoint and the credentials for S3 as the aws command does: in environment variables,
// in the files that "aws configure" writes, and from the machine or pod.
//
// AWS's module for Go reads the files and requests the credentials. This package adds what the module lacks:
//   - it reads all variables with a function. The module's LoadDefaultConfig would read them from the environment of
//     the process. This package only uses that environment for proxies, and passes it on to a credential_process
//   - it selects the same source of credentials as the aws command, and describes it for another machine
//   - it reads the settings for S3, and reports lines that the module would ignore
package s3
