//! Which file a lineage goes on with, and from where.

use std::{
    io,
    path::{Path, PathBuf},
    time::Instant,
};

use hermod_formats::records::manner::{Compression, Manner};
use hermod_sdk::{ConnectorError, Text};

use super::{
    super::{
        ReadMode,
        current::Current,
        identity::{Identity, now_ns},
        look::look,
        places::{Extent, FilePlace},
    },
    Known, Lineage, Scope, late, pushed, said_copy, said_emptied, said_restored,
};
use crate::file::disk;

impl Lineage {
    /// Opens the file to begin with; false if there is none.
    pub(super) fn begin(&mut self, scope: &Scope) -> Result<bool, ConnectorError> {
        match self.known.clone() {
            Known::Place(place) => self.begin_at(scope, &place),
            Known::Extent(extent) => self.begin_behind(scope, extent),
            Known::Nothing => match self.namesake(scope)? {
                Some(_) => self.open(scope, &scope.place.path(&self.name)),
                None => Ok(false),
            },
        }
    }

    /// Finds the file of a place, or what comes after it.
    fn begin_at(&mut self, scope: &Scope, place: &FilePlace) -> Result<bool, ConnectorError> {
        if let Some(path) = scope.place.find(place)? {
            return self.resume(scope, &path, place);
        }
        if let Some(path) = self.restored(scope, place)? {
            said_restored(&path, place);
            return self.resume(scope, &path, place);
        }
        if let Some(path) = scope.place.copy_of(place)? {
            said_copy(&path, place);
            return self.resume(scope, &path, place);
        }
        if let Some((path, there)) = scope.place.packed_copy_of(place)? {
            said_copy(&path, place);
            return self.resume(scope, &path, &there);
        }
        if self.is_arriving(scope, place)? {
            return Ok(false);
        }
        let Some(path) = self.after_lost(scope, place)? else {
            return Ok(false);
        };
        let (file, offset, next) = (&*place.at.file, place.at.offset, path.display());
        if self.ended {
            tracing::info!(file, %next, "another file took the place of one that was read to its end");
        } else {
            // I6: what is lost is said.
            tracing::warn!(
                file, offset, %next,
                "file is gone, was emptied or written anew; records after the offset that were not read are lost to this source"
            );
        }
        self.past = pushed(&self.past, [place.at.series]);
        self.open(scope, &path)
    }

    /// Goes on behind what was read of the file that has the name, or had it before a rotation; or begins it anew if
    /// it holds something else.
    fn begin_behind(&mut self, scope: &Scope, extent: Extent) -> Result<bool, ConnectorError> {
        let usual = scope.place.path(&self.name);
        if !self.is_nameless
            && let Some(place) = place_behind(&self.name, &usual, extent, scope)?
        {
            return self.resume(scope, &usual, &place);
        }
        if extent.sum.is_some() && extent.bytes > 0 {
            for path in scope.place.rotated(&self.name)? {
                if let Some(place) = place_behind(&self.name, &path, extent, scope)? {
                    return self.resume(scope, &path, &place);
                }
            }
        }
        if self.is_nameless || !self.open(scope, &usual)? {
            return Ok(false);
        }
        said_emptied(&usual, extent.bytes);
        // Its records are new ones, also where they are the same again.
        if let Some(current) = &mut self.current {
            self.past = pushed(&self.past, [current.plain_series()?]);
            current.past = self.past.clone();
        }
        Ok(true)
    }

    /// Returns the file to go on with when that of the place is not to be found.
    fn after_lost(
        &self,
        scope: &Scope,
        place: &FilePlace,
    ) -> Result<Option<PathBuf>, ConnectorError> {
        let at = &place.at;
        let found = self.namesake(scope)?;
        // Emptied in place: older copies of it are younger files, and were read before.
        let emptied = found.is_some_and(|found| found.is_of(at));
        if !emptied && at.born_ns != 0 {
            let lost = Identity {
                device: at.device,
                inode: at.inode,
                born_ns: at.born_ns,
                changed_ns: late(place.changed_ns.into(), &scope.config),
                status_ns: 0,
                bytes: 0,
            };
            let past = pushed(&self.past, [at.series]);
            if let Some(path) = scope.place.rotated_after(&at.file, &lost, &past)? {
                return Ok(Some(path));
            }
        }
        Ok(found.map(|_| scope.place.path(&self.name)))
    }

    /// Returns the file that has the name, unless that is another one's.
    pub(super) fn namesake(&self, scope: &Scope) -> Result<Option<Identity>, ConnectorError> {
        if self.is_nameless {
            return Ok(None);
        }
        scope.place.at(&self.name)
    }

    /// Returns whether the file that has the name may be a copy that is still being put there: it begins like the one
    /// that was read, is shorter and has changed a moment ago.
    pub(super) fn is_arriving(
        &self,
        scope: &Scope,
        place: &FilePlace,
    ) -> Result<bool, ConnectorError> {
        let wait_ns = i128::from(scope.config.rotate_wait_ms) * 1_000_000;
        let is_young = |found: Identity| now_ns() - found.changed_ns < wait_ns;
        let is_waited_for =
            scope.config.mode == ReadMode::Follow && self.namesake(scope)?.is_some_and(is_young);
        Ok(is_waited_for && scope.place.begins_like(&self.name, place)?)
    }

    /// Returns the path of the file that has the name if it holds all that was read: it was put back from a copy.
    pub(super) fn restored(
        &self,
        scope: &Scope,
        place: &FilePlace,
    ) -> Result<Option<PathBuf>, ConnectorError> {
        if self.is_nameless || place.at.offset == 0 || !scope.place.keeps(&self.name, place)? {
            return Ok(None);
        }
        Ok(Some(scope.place.path(&self.name)))
    }

    pub(super) fn resume(
        &mut self,
        scope: &Scope,
        path: &Path,
        place: &FilePlace,
    ) -> Result<bool, ConnectorError> {
        let opened = Current::resume(path, place, &scope.config);
        let opened = self.opened(opened, path)?;
        // All that was read has been looked at for this.
        self.looked = Some(Instant::now());
        Ok(opened)
    }

    pub(super) fn open(&mut self, scope: &Scope, path: &Path) -> Result<bool, ConnectorError> {
        let opened = Current::begin(
            &self.name,
            path.to_path_buf(),
            self.past.clone(),
            &scope.config,
        );
        self.opened(opened, path)
    }

    fn opened(&mut self, opened: io::Result<Current>, path: &Path) -> Result<bool, ConnectorError> {
        match opened {
            Ok(current) => {
                self.current = Some(Box::new(current));
                self.quiet = None;
                (self.checked, self.looked) = (0, None);
                self.ended = false;
                Ok(true)
            }
            // It was there a moment ago; the next look finds what is there now.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(source) => Err(disk::error("read", path, source)),
        }
    }
}

/// Returns the place behind what was read of a file, if the one at `path` holds that.
pub(super) fn place_behind(
    name: &Text,
    path: &Path,
    extent: Extent,
    scope: &Scope,
) -> Result<Option<FilePlace>, ConnectorError> {
    let failed = |source| disk::error("read", path, source);
    let file = match disk::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(failed)?,
    };
    let manner = match extent.manner {
        Some(manner) => manner,
        None if scope.config.as_told => Manner::default(),
        None => look(path, &file, &scope.config, true)?.unwrap_or_default(),
    };
    // How much was unpacked before what was added is not known.
    if extent.manner.is_none() && manner.compression != Compression::None {
        return Ok(None);
    }
    FilePlace::behind(name, &file, extent, manner).map_err(failed)
}
