//! Any bytes in place of a cache file: reading terminates, and decoded entries survive the round trip.
#![no_main]

use libfuzzer_sys::fuzz_target;
use orana_discovery::cache::properties::{PropertiesReader, write_key, write_value};
use orana_discovery::cache::urls_of_entry;

fuzz_target!(|text: &[u8]| {
    for (key, value) in PropertiesReader::new(text).map_while(Result::ok) {
        let mut again = Vec::new();
        write_key(&mut again, &key).expect("writing to a vector cannot fail");
        write_value(&mut again, &value).expect("writing to a vector cannot fail");
        again.push(b'\n');
        let read: Vec<_> = PropertiesReader::new(&again[..])
            .map(|entry| entry.expect("an entry"))
            .collect();
        // A zero byte can be escaped; it is then decoded like any other character.
        assert_eq!(read, [(key.clone(), value.clone())]);
        let (urls, _) = urls_of_entry(&key, &value);
        assert!(urls.iter().all(|url| url.protocol().is_some()));
    }
});
