/** `pileus user totp …`: a user's second factor. */
import type { Command } from 'commander';
import { renderANSI } from 'uqr';
import { call } from '#server/operator/client';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from '../options.ts';
import { confirmRegions } from './regions.ts';

const ofUser = (name: string, about: string): Command =>
  cloudCommand(name, about).argument('<user>', 'name or id');

export function totpCommand(): Command {
  const enrol = ofUser('enrol', 'give a user a second factor, and print its QR code').action(
    async (name: string, options: OutputOptions) => {
      const factor = await call(folderOf(options), 'user-totp-enrol', { name });
      const isJson = options.json === true;
      if (!isJson && process.stdout.isTTY) console.log(renderANSI(factor.uri, { border: 2 }));
      print(
        isJson
          ? factor
          : [
              `${name} now logs in with the password and a passcode. Scan the QR code with an authenticator app, or enter:`,
              `  secret  ${factor.secret}`,
              `  URI     ${factor.uri}`,
              'Each recovery code replaces a passcode once. They are not shown again:',
              ...factor.recovery_codes.map((code) => `  ${code}`),
            ].join('\n'),
      );
      await confirmRegions(folderOf(options));
    },
  );
  const reset = ofUser('reset', "remove a user's second factor and recovery codes").action(
    async (name: string, options: OutputOptions) => {
      await call(folderOf(options), 'user-totp-reset', { name });
      print(
        options.json === true ? { name } : `${name} has no second factor, and can enrol a new one.`,
      );
      await confirmRegions(folderOf(options));
    },
  );
  return groupCommand('totp', "enrol or reset a user's second factor", [enrol, reset]);
}
