/** English texts about access. */
export const access = {
  title: 'Credentials',
  configuration: 'Client configuration',
  programs: 'Application credentials',
  programsWhy:
    'An application credential lets an OpenStack client act as you in this project without your password.',
  name: 'Name',
  create: 'Create',
  delete: (name: string) => `Delete ${name}`,
  s3: 'S3 access keys',
  newS3: 'Create access key',
  show: (access: string) => `Configuration with ${access}`,
  shell: 'shell',
  ssh: 'Key pairs',
  sshWhy: 'Import a public key when you create a server.',
};
