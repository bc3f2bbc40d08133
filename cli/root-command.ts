/** The program without its commands. */
import { Command } from 'commander';
import { versionText } from '#membership/version';
import { noteInvocation } from './hints.ts';

export const rootCommand = (): Command =>
  new Command('pileus')
    .description(
      'Distributed object and block storage (S3, Swift, Cinder, NBD) with an OpenStack-compatible cloud.',
    )
    .version(versionText)
    .exitOverride()
    .helpCommand(false)
    .showHelpAfterError('(see --help)')
    .hook('preAction', noteInvocation);
