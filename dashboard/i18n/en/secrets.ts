/** English texts about secrets. */
export const secrets = {
  empty: 'No secrets yet. Create a secret to store a password, key or certificate encrypted.',
  ends: 'Expires',
  neededBy: 'Consumers',
  notThere: 'This secret does not exist in the project. It may have expired or been deleted.',
  show: 'Show payload',
  inBase64: 'The payload is binary and is shown in base64.',
  text: 'Payload',
  textHint: 'The payload cannot be changed later.',
  endsOn: 'Expiration date (optional)',
  kinds: {
    passphrase: 'passphrase',
    private: 'private key',
    public: 'public key',
    certificate: 'certificate',
    symmetric: 'symmetric key',
    opaque: 'opaque',
  } as Readonly<Record<string, string>>,
};
