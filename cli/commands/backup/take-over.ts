/** `pileus backup take-over`. */
import { Command } from 'commander';
import { Failure } from '#common/failure';
import { runnable } from '../../hints.ts';
import { type DataOptions, dataOption, folderOf, print } from '../options.ts';

export const takeOverCommand = (): Command =>
  new Command('take-over')
    .description(
      'declare that this restored cloud replaces its original, and release all that it sends to other systems; never in a rehearsal',
    )
    .option('--force', 'go on although the original may still make backups')
    .addOption(dataOption())
    .action(async (options: DataOptions & { readonly force?: boolean }) => {
      const folder = folderOf(options);
      const [{ refuseLiveOriginal, takeOver }, { heldEffects, outgoingGateOf }] = await Promise.all(
        [import('../../backup/take-over.ts'), import('#membership/folder/restored-copy')],
      );
      if (!folder.files.existsSync(folder.path('pileus.json'))) {
        const message = `There is no cloud in ${folder.root}. Specify its data folder with --data`;
        throw new Failure('missing', 'no-cloud', message);
      }
      if (!outgoingGateOf(folder).isClosed())
        return print('Nothing is held: this cloud is not a restored copy.');
      if (options.force !== true) await refuseLiveOriginal(folder);
      takeOver(folder);
      print(`This cloud now replaces its original, and resumes its ${heldEffects}.`);
      print(runnable('To see whether it is protected: pileus backup status'));
    });
