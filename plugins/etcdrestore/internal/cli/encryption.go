package cli

// ProviderConfigFlag is the flag for the encryption configuration, with the same name as in the API server.
const ProviderConfigFlag = "encryption-provider-config"
