//! Class data sharing for the Java peers. An archive of parsed classes saves a third of the CPU time
//! that a Dubbo application needs to start. The first starts of a project record the classes for it.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
    sync::{Mutex, PoisonError},
};

use anyhow::{Context, Result};

use crate::host::process::LogFile;
use crate::interop::program;

/// Writing an archive takes as long as it saves in this number of starts.
const RECORDED_STARTS: usize = 10;

/// The projects that this process has started.
static STARTED_PROJECTS: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// The JVM option that uses the archive of the project in `built`, or records classes for it. The class path
/// of the JVM must begin with `libraries`.
///
/// # Errors
/// A file below `built` cannot be written, or the JVM cannot write the archive.
pub(crate) fn jvm_option(built: &Path, libraries: &Path) -> Result<String> {
    let (archive, lists) = (built.join("classes.jsa"), built.join("class-lists"));
    fs::create_dir_all(&lists)?;
    // Writing takes seconds. Only the first start may take that long, because it may also build the project.
    let is_first_start = (STARTED_PROJECTS.lock().unwrap_or_else(PoisonError::into_inner)).insert(built.to_owned());
    if is_first_start && fs::read_dir(&lists)?.count() >= RECORDED_STARTS {
        let lock = File::create(built.join("classes.lock"))?;
        if lock.try_lock().is_ok() && !archive.exists() {
            write_archive(&archive, &lists, libraries)?;
        }
    }
    if archive.exists() {
        return Ok(format!("-XX:SharedArchiveFile={}", archive.display()));
    }
    let list = tempfile::NamedTempFile::new_in(&lists)?.into_temp_path().keep()?;
    Ok(format!("-XX:DumpLoadedClassList={}", list.display()))
}

fn write_archive(archive: &Path, lists: &Path, libraries: &Path) -> Result<()> {
    let mut recorded = Vec::new();
    for list in fs::read_dir(lists)? {
        recorded.push(String::from_utf8_lossy(&fs::read(list?.path())?).into_owned());
    }
    let (list, unfinished) = (archive.with_extension("list"), archive.with_extension("new"));
    fs::write(&list, merge_lists(&recorded))?;
    let mut dump = Command::new("java");
    dump.args(["-Xshare:dump", "-XX:+UseSerialGC", "-cp"])
        .arg(libraries)
        .arg(format!("-XX:SharedClassListFile={}", list.display()))
        .arg(format!("-XX:SharedArchiveFile={}", unfinished.display()));
    let log = LogFile::new(archive.with_extension("log"));
    program::run(&mut dump, &log).with_context(|| format!("cannot write {}:\n{}", archive.display(), log.tail(10)))?;
    Ok(fs::rename(unfinished, archive)?)
}

/// Each class and lambda of the lists once. Leaves out the parts that are valid in one list only: ids, and
/// the classes of other class loaders. A JVM that still runs may have written a part of its last line.
fn merge_lists(lists: &[String]) -> String {
    let lines = lists.iter().flat_map(|list| list.split_inclusive('\n'));
    let complete = lines.filter_map(|line| line.strip_suffix('\n'));
    let mut seen = BTreeSet::new();
    complete
        .filter(|line| !line.contains(" source: "))
        .map(|line| line.split_once(" id: ").map_or(line, |(class, _)| class))
        .filter(|line| seen.insert(*line))
        .flat_map(|line| [line, "\n"])
        .collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_merged_list_has_each_complete_line_once() {
        let lists = ["a/B id: 1\nx/Y id: 2 super: 1 source: x.jar\n@lambda-pro", "c/D\na/B\n"];
        assert_eq!(super::merge_lists(&lists.map(str::to_owned)), "a/B\nc/D\n");
    }
}
