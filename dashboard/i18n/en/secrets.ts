/** What is said about secrets, in English. */

export const secrets = {
  title: 'Secrets',
  empty:
    'There are no secrets in this project yet. Passwords, keys and certificates lie here sealed.',
  name: 'Name',
  kind: 'Kind',
  stored: 'Stored',
  ends: 'Ends',
  inUse: 'in use',
  neededBy: 'Needed by',
  delete: (name: string) => `Delete ${name}`,
  notThere: 'There is no such secret in this project. It may have ended, or been deleted.',
  show: 'Show what it holds',
  inBase64: 'This is no text, so it is written in base64.',
  text: 'Secret',
  textHint: 'It cannot be changed later. A new one takes its place.',
  endsOn: 'Goes by itself on (may be empty)',
  store: 'Store secret',
  kinds: {
    passphrase: 'password',
    private: 'private key',
    public: 'public key',
    certificate: 'certificate',
    symmetric: 'key',
    opaque: 'other',
  } as Readonly<Record<string, string>>,
};
