//! Splits a transaction log into its records, and tells an incomplete last record from damage.
//!
//! ```text
//!  header · (checksum · length · transaction · 'B')* · zeros
//! ```

use super::transaction::Transaction;
use super::{DataError, FileHeader, checksum};
use crate::zookeeper::record::{NullableBytes, Record, RecordReader};

const MAGIC: i32 = i32::from_be_bytes(*b"ZKLG");
const END_OF_RECORD: u8 = b'B';

/// Reads the transactions of one log file.
#[derive(Debug)]
pub struct LogReader<'a> {
    rest: &'a [u8],
    /// The length of the file without the zeros at its end.
    length: usize,
}

/// A record that has its length and its last byte.
struct CompleteRecord<'a> {
    checksum: i64,
    transaction: &'a [u8],
    after: &'a [u8],
}

impl<'a> LogReader<'a> {
    /// Starts at the first transaction. A file that the server has only created has none.
    ///
    /// # Errors
    /// If the file is no transaction log.
    pub fn new(file: &'a [u8]) -> Result<LogReader<'a>, DataError> {
        let length = without_padding(file).len();
        if length > 0 && file.len() >= FileHeader::MIN_LEN {
            RecordReader::new(file).read::<FileHeader>()?.expect_magic(MAGIC)?;
        }
        let rest = file.get(FileHeader::MIN_LEN..length).unwrap_or_default();
        Ok(LogReader { rest, length })
    }

    /// The next transaction, or `None` after the last complete one.
    ///
    /// # Errors
    /// If a record is corrupted. The server has acknowledged such a record, so it must not be skipped.
    pub fn next_transaction(&mut self) -> Result<Option<Transaction<'a>>, DataError> {
        let corrupt = DataError::CorruptRecord(self.length - self.rest.len());
        match CompleteRecord::at_start_of(self.rest) {
            Some(record) if record.is_intact() => {
                self.rest = record.after;
                Transaction::decode(record.transaction).map(Some)
            }
            Some(_) => Err(corrupt),
            None if has_intact_record(self.rest) => Err(corrupt),
            None => Ok(None),
        }
    }

    /// After the last transaction: whether the server was stopped while it wrote a further one.
    pub fn has_incomplete_record(&self) -> bool {
        !self.rest.is_empty()
    }
}

impl<'a> CompleteRecord<'a> {
    fn at_start_of(bytes: &'a [u8]) -> Option<CompleteRecord<'a>> {
        let mut reader = RecordReader::new(bytes);
        let checksum = reader.read().ok()?;
        let transaction = reader.read::<NullableBytes<'a>>().ok()??;
        let after = reader.rest().strip_prefix(&[END_OF_RECORD])?;
        Some(CompleteRecord {
            checksum,
            transaction,
            after,
        })
    }

    fn is_intact(&self) -> bool {
        // The first comparison spares the search for a record nearly all checksums.
        u32::try_from(self.checksum).is_ok() && self.checksum == checksum(self.transaction)
    }
}

/// Whether a record starts at any position.
fn has_intact_record(bytes: &[u8]) -> bool {
    let tails = (0..bytes.len()).filter_map(|start| bytes.get(start..));
    let mut records = tails.filter_map(CompleteRecord::at_start_of);
    records.any(|record| !record.transaction.is_empty() && record.is_intact())
}

/// The server extends a log by 64 MB of zeros at a time.
fn without_padding(mut file: &[u8]) -> &[u8] {
    while let Some(shorter) = file.strip_suffix(&[0; 4096]) {
        file = shorter;
    }
    while let Some(shorter) = file.strip_suffix(&[0]) {
        file = shorter;
    }
    file
}
