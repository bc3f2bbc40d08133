/** German texts about access. */
import type { PageWords } from '../en/pages.ts';

export const access: PageWords['access'] = {
  title: 'Zugangsdaten',
  configuration: 'Client-Konfiguration',
  programs: 'Applikations-Zugangsdaten',
  programsWhy:
    'Mit Applikations-Zugangsdaten handelt ein OpenStack-Client in diesem Projekt in Ihrem Namen, ohne Ihr Passwort.',
  name: 'Name',
  create: 'Erstellen',
  delete: (name) => `${name} löschen`,
  s3: 'S3-Zugriffsschlüssel',
  newS3: 'Zugriffsschlüssel erstellen',
  show: (access) => `Einstellungen mit ${access}`,
  shell: 'Shell',
  ssh: 'Schlüsselpaare',
  sshWhy: 'Einen neuen fügen Sie ein, wo Sie einen Server erstellen.',
};
