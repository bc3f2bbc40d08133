/** German texts about access. */
import type { PageWords } from '../en/pages.ts';

export const access: PageWords['access'] = {
  configuration: 'Client-Konfiguration',
  programs: 'Applikations-Zugangsdaten',
  programsWhy:
    'Mit Applikations-Zugangsdaten handelt ein OpenStack-Client in diesem Projekt in Ihrem Namen, ohne Ihr Passwort.',
  s3: 'S3-Zugriffsschlüssel',
  ssh: 'Schlüsselpaare',
  needsKey: 'Sie haben in diesem Projekt keinen S3-Zugriffsschlüssel. Erstellen Sie einen.',
  noKeys: 'Noch keine Zugriffsschlüssel. Erstellen Sie einen für S3-Clients.',
  keyWhy:
    'Dieser Schlüssel hat alle Ihre Rechte im Projekt. Für einen Schlüssel mit weniger Rechten:',
  optionalName: 'Name (optional)',
  lastUsed: 'Zuletzt verwendet',
  expired: 'Abgelaufen',
  never: 'Nie',
  guessedPort:
    'Der Port des Endpunkts ist geschätzt, weil das Dashboard hinter einer Portweiterleitung liegt. Der Betreiber kann api.publicS3Url setzen.',
  shownOnce: 'Kopieren Sie das Geheimnis jetzt. Es wird nicht erneut angezeigt.',
  endpoint: 'Endpunkt',
  keyId: 'Zugriffsschlüssel-ID',
  secretKey: 'Geheimer Zugriffsschlüssel',
  iamUsers: 'IAM-Benutzer',
  iamUsersElsewhere: 'Anwendungen, die nur S3-Schlüssel haben, stehen bei ihrem Projekt als',
  createIamUser: 'IAM-Benutzer erstellen',
  noIamUsers:
    'Noch keine IAM-Benutzer. Erstellen Sie einen, um einer Anwendung einen Schlüssel für nur einen Bucket zu geben.',
  deleteIamUserWhy: 'Die Zugangsdaten des Benutzers werden endgültig ungültig.',
  allBuckets: 'Alle Buckets',
  permission: 'Berechtigung',
  permissions: { write: 'Lesen und schreiben', read: 'Nur lesen' },
  attachedPolicies: 'Angefügte Richtlinien',
  groups: 'Gruppen',
  createKeyPair: 'Schlüsselpaar erstellen',
  noKeyPairs: 'Noch keine Schlüsselpaare. Erstellen Sie eines für die SSH-Anmeldung an Servern.',
  fingerprint: 'Fingerabdruck',
  generateHint: 'Leer lassen, um ein Paar zu erzeugen und den privaten Schlüssel herunterzuladen.',
  projectId: 'Projekt-ID',
  changePassword: 'Passwort ändern',
  logInAgain: 'Eine Passwortänderung beendet alle Ihre Sitzungen, auch diese.',
  currentPassword: 'Aktuelles Passwort',
  newPassword: 'Neues Passwort',
  repeatPassword: 'Passwort bestätigen',
  passwordsDiffer: 'Die Passwörter stimmen nicht überein. Geben Sie das neue zweimal ein.',
  wrongPassword: 'Das aktuelle Passwort ist falsch. Geben Sie es erneut ein.',
};
