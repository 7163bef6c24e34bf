//! What becomes of files that were fetched.

use lifesign_test_runner::files::Folder;

use super::super::plan::Witness;
use super::super::plan::tests::{plan, server};
use super::*;

fn parcel(cluster: &str, is_witness: bool) -> Parcel {
    let witness = Witness::QuorumServer { name: "quorum".to_owned(), ip: [10, 77, 0, 9].into() };
    let mut plan = plan(witness);
    plan.cluster = cluster.to_owned();
    let settings = if is_witness { plan.witness_text() } else { plan.text() };
    Parcel { is_witness, settings, key: KeyFile::new([7; 32]).text() }
}

fn take(parcel: &Parcel, host: &str, places: &Places) -> Result<String, String> {
    let taken = Taken::new(parcel, places);
    let written = taken.and_then(|taken| taken.write(parcel, &server(host, &[]), places));
    written.map_err(|error| error.to_string())
}

fn places(folder: &Folder) -> Places {
    let [file, key_file] = ["lifesign.toml", "lifesign/key"].map(|name| folder.path.join(name));
    Places { file: Some(file), key_file, may_replace: false }
}

#[test]
fn only_a_server_that_the_settings_name_keeps_them() {
    let folder = Folder::new("init-join");
    let places = places(&folder);
    let parcel = parcel("web", false);
    let why = take(&parcel, "gamma", &places).unwrap_err();
    assert!(
        why.ends_with("are refused: no node in the offered configuration is called gamma"),
        "{why}"
    );
    let broken = Parcel { key: "no key".to_owned(), ..parcel.clone() };
    assert!(take(&broken, "beta", &places).unwrap_err().contains("not TOML"));
    assert_eq!(fs::read_dir(&folder.path).unwrap().count(), 0);
    take(&parcel, "beta.example.com", &places).unwrap();
    let settings = Config::load(places.file.as_ref().unwrap()).unwrap();
    assert_eq!(settings.key_file, places.key_file);
    assert!(KeyFile::load(&settings.key_file).is_ok());
    assert!(take(&parcel, "beta", &places).unwrap_err().contains("file exists"));
}

#[test]
fn a_quorum_server_keeps_what_it_serves() {
    let folder = Folder::new("init-further");
    let places = places(&folder);
    take(&parcel("web", true), "quorum", &places).unwrap();
    let why = take(&parcel("web", true), "quorum", &places).unwrap_err();
    assert!(why.contains("the cluster web is there already"), "{why}");
    take(&parcel("mail", true), "quorum", &places).unwrap();
    let settings = WitnessSettings::load(places.file.as_ref().unwrap()).unwrap();
    let keys: Vec<_> =
        settings.clusters.iter().map(|it| (&*it.name, it.key_file.clone())).collect();
    let second = places.key_file.with_file_name("mail.key");
    assert_eq!(keys, [("web", places.key_file), ("mail", second.clone())]);
    assert!(KeyFile::load(&second).is_ok());
}
